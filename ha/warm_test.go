package ha

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// listedPages has three files of ten pages in each of these databases.
type listedPages []string

func (l listedPages) ListCache(_ context.Context, each func(postgres.CachedPages) bool) error {
	file := postgres.CachedFile{Blocks: make([]uint32, 10)}
	for _, database := range l {
		if !each(postgres.CachedPages{Database: database, Files: []postgres.CachedFile{file, file, file}}) {
			break
		}
	}
	return nil
}

// smallCandidate has 50 buffers, and loads two files for each request.
type smallCandidate struct{ asked []string }

func (c *smallCandidate) Warm(_ context.Context, _ dcs.Member, p postgres.CachedPages) (postgres.Warmed, error) {
	c.asked = append(c.asked, p.Database)
	switch files := min(len(p.Files), 2); p.Database {
	case "bare":
		return postgres.Warmed{Problem: "no extension"}, nil
	case "stalled":
		return postgres.Warmed{}, context.DeadlineExceeded
	default:
		return postgres.Warmed{Files: files, Pages: int64(files) * 10, Buffers: 50}, nil
	}
}

//evidence:c15
func TestWarmingEnds(t *testing.T) {
	for name, c := range map[string]struct {
		list  listedPages
		asked []string
		pages int64
		err   error
	}{
		"with a full cache": {listedPages{"a", "b", "c"}, []string{"a", "a", "b"}, 50, nil},
		"for one database":  {listedPages{"bare", "a", "bare"}, []string{"bare", "a", "a"}, 30, nil},
		"at a stall":        {listedPages{"stalled", "a"}, []string{"stalled"}, 0, context.DeadlineExceeded},
	} {
		to := &smallCandidate{}
		w := warming{peers: to, report: func(postgres.Progress) {}}
		w.skipped, w.problems = map[string]bool{}, map[string]string{}
		if err := w.run(t.Context(), c.list); !errors.Is(err, c.err) || !slices.Equal(to.asked, c.asked) ||
			w.pages != c.pages {
			t.Errorf("%s: asked for %v, loaded %d pages, error %v", name, to.asked, w.pages, err)
		}
	}
}
