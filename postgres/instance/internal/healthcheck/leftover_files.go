package healthcheck

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// leftoverSearchInterval is the time between two looks for a new checkpoint.
const leftoverSearchInterval = 5 * time.Second

// LeftoverFiles reports the files that a crash may have left behind, and begins a search that is
// due. It reads the disk, and may hang.
func (c *Checkup) LeftoverFiles() []postgres.Ailment {
	if c.Server.Running() == nil { // a rewind may be about to remove the files
		return nil
	}
	l, err := c.Data.Leftovers()
	if err != nil || !l.Recovered.IsZero() || len(l.Files) > 0 { // the search logs the error
		c.leftovers.begin(c.Life, leftoverSearchInterval, func(ctx context.Context) []postgres.Ailment {
			c.Data.SearchLeftovers(ctx)
			return nil
		})
	}
	const most = 3
	files := slices.Sorted(maps.Keys(l.Files))
	switch {
	case len(files) == 0:
		return nil
	case len(files) > most:
		files = append(files[:most], "and others")
	}
	return healthProblem(postgres.LeftoverFiles, "a crash seems to have left behind %s, whose rows can appear in a "+
		"table that another primary creates or rewrites", strings.Join(files, ", "))
}
