package operate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// unarchivedGrace is how long a notice about unarchived WAL must stay before it is trusted. The
// member key may have been written before the last file reached the archive.
const unarchivedGrace = 3 * time.Second

// awaitFinalWALArchived fails unless the leader in before has archived the end of its WAL. That
// member runs as the standby leader once it has done so, or has tried for a minute.
func (c *Cluster) awaitFinalWALArchived(ctx context.Context, before dcs.Cluster) error {
	const hint = "do not promote the other cluster yet: it would lack rows, and this one could not follow it"
	name := before.LeaderName()
	notice := func(keys dcs.Cluster) string {
		m, _ := memberNamed(keys, name)
		return m.Data.TanistUnarchived
	}
	keys, done, err := c.awaitKeys(ctx, unarchivedGrace, func(keys dcs.Cluster) bool {
		isArchived := strings.HasPrefix(notice(before), notice(keys)) // no notice, or about an older gap
		return isArchived || keys.LeaderName() != name
	})
	switch {
	case err != nil:
		return err
	case keys.LeaderName() != name:
		return withHint(fmt.Errorf("the cluster is demoted, but %s no longer leads it: "+
			"the end of its WAL may not be archived", name), hint)
	case !done:
		return withHint(fmt.Errorf("the cluster is demoted, but the end of its WAL is not archived: %s", notice(keys)),
			hint+"; tanistctl list shows this until the files are archived")
	}
	return nil
}
