package operate

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// MemberOptions select the members for an operation that has no other options.
type MemberOptions struct {
	Members  []string // their names; all if empty
	Progress func(Progress)
}

// Reload has members read their own configuration files again, as SIGHUP does. What the cluster
// shares is changed with [Cluster.EditConfig], and needs no reload. After a failure on a member it
// goes on, and the error is a [*MembersError].
func (c *Cluster) Reload(ctx context.Context, o MemberOptions) error {
	keys, members, err := c.loadMembers(ctx, o.Members)
	if err != nil {
		return err
	}
	reload := func(m dcs.Member) (result, error) {
		changed, err := c.operatorOf(m).Reload(ctx, m.Data.APIURL)
		if !changed {
			return result{Skipped, "No changes to apply on member " + m.Name}, err
		}
		const format = "Reload request received for member %s and will be processed within %.0f seconds"
		return result{Done, fmt.Sprintf(format, m.Name, overview.InForce(keys).LoopWait.Seconds())}, err
	}
	return memberWork{name: "reload", report: o.Progress, do: reload}.run(ctx, members)
}
