package archive

import (
	"context"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// gapPeriod is how long a gap is reported. Only a new base backup makes it harmless, and the agent
// cannot see one.
const gapPeriod = 7 * 24 * time.Hour

// gap is a reason why a restore from an older backup may stop early.
type gap struct {
	text  string
	since time.Time
	// isDormant says that only an archive by streaming is concerned, and that none was seen yet.
	isDormant bool
	member    string // it closes the gap by itself, if it comes back
	file      string // the gap is closed when the archive has it
}

type gaps struct {
	mu  sync.Mutex
	all []gap
}

// streamsToArchive matches the application_name of pg_receivewal, also under Barman.
var streamsToArchive = regexp.MustCompile(`receive_?wal`)

func (a *Archiver) addGap(g gap) {
	if g.since = time.Now(); g.isDormant {
		a.Log.Info(g.text)
	} else {
		a.Log.Warn(g.text)
	}
	a.gaps.mu.Lock()
	defer a.gaps.mu.Unlock()
	a.gaps.all = append(a.gaps.all, g)
}

// awaitFile ends the gap of a file when the archive returns that: it may have been down, or the
// former leader may come back.
func (a *Archiver) awaitFile(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, gapPeriod)
	defer cancel()
	for poll := (proc.Backoff{Next: time.Second, Limit: 5 * time.Minute}); poll.Wait(ctx, nil); {
		if found, _ := a.fetch(ctx, name, nil); found { // else the gap is reported already
			a.Log.Info("the archive has the file that was missing", "file", name)
			a.gaps.mu.Lock()
			defer a.gaps.mu.Unlock()
			a.gaps.all = slices.DeleteFunc(a.gaps.all, func(g gap) bool { return g.file == name })
			return
		}
	}
}

// Gaps returns the gaps that this agent knows of. f is nil if the server does not answer.
func (a *Archiver) Gaps(f *postgres.SQLFacts) (found []postgres.Ailment) {
	streams := func(match func(application string) bool) bool {
		return f != nil && slices.ContainsFunc(f.Senders, func(s postgres.Sender) bool { return match(s.Application) })
	}
	a.gaps.mu.Lock()
	defer a.gaps.mu.Unlock()
	a.gaps.all = slices.DeleteFunc(a.gaps.all, func(g gap) bool {
		return time.Since(g.since) > gapPeriod ||
			g.member != "" && streams(func(name string) bool { return name == g.member })
	})
	for i := range a.gaps.all {
		g := &a.gaps.all[i]
		if g.isDormant = g.isDormant && !streams(streamsToArchive.MatchString); !g.isDormant {
			found = append(found, postgres.Ailment{Kind: postgres.ArchiveGap, Cause: g.text})
		}
	}
	return found
}
