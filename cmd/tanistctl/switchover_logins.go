package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// warnOfSelfChecks prints what the members have found out about their logins and certificates,
// except for the kinds in skip.
func (a *app) warnOfSelfChecks(cluster dcs.Cluster, skip ...finding.Kind) {
	for _, m := range cluster.Members {
		for _, f := range m.Data.TanistFindings {
			if doctor.IsSelfChecked(f.Kind) && !slices.Contains(skip, f.Kind) {
				fmt.Fprintln(a.err, "Warning:", f)
			}
		}
	}
}

// tryLogins has the members log in to each other, and prints what fails. It returns why the leader
// would refuse a switchover to each member that nobody could follow.
func (a *app) tryLogins(
	ctx context.Context, client *restclient.Client, c leaderChange, cluster dcs.Cluster,
) map[string]string {
	replies := doctor.Ask(ctx, getWith(client), cluster.Members, doctor.Replication)
	unfollowable, findings := doctor.Unfollowable(cluster.LeaderName(), replies)
	for _, f := range findings {
		if f.Severity != finding.Info {
			fmt.Fprintln(a.err, "Warning:", f)
		}
	}
	for _, r := range replies {
		if r.Problem != "" {
			fmt.Fprintf(a.err, "Notice: the logins of %s were not tried: %s\n", r.Member.Name, r.Problem)
		}
	}
	a.warnOfSelfChecks(cluster, finding.ReplicationLoginFails)
	if c.action != handover.Switchover {
		return nil
	}
	return unfollowable
}
