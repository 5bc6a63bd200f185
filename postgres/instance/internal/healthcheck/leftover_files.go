package healthcheck

import (
	"context"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// leftoverSearchInterval matters while a recovered standby waits for its first restartpoint.
const leftoverSearchInterval = 5 * time.Second

// LeftoverFiles reports the files that a crash may have left behind, and begins a search that is
// due. It reads the disk, and may hang.
func (c *Checkup) LeftoverFiles() []postgres.Ailment {
	if c.Server.Running() == nil { // a rewind may be about to remove the files
		return nil
	}
	l, err := c.Data.Leftovers()
	if err != nil || !l.Recovered.IsZero() { // the search logs the error
		c.leftovers.begin(c.Life, leftoverSearchInterval, func(ctx context.Context) []postgres.Ailment {
			c.Data.SearchLeftovers(ctx)
			return nil
		})
	}
	const most = 3
	switch {
	case len(l.Files) == 0:
		return nil
	case len(l.Files) > most:
		l.Files = append(l.Files[:most], "and others")
	}
	return healthProblem(postgres.LeftoverFiles, "a crash seems to have left behind %s, whose rows can appear in a "+
		"table that another primary creates or rewrites", strings.Join(l.Files, ", "))
}
