package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// sourceNameRules keep a standby leader from acknowledging commits in place of a member of its
// source cluster that has the same name: PostgreSQL identifies synchronous standbys only by name
// (safety 19.6).
var sourceNameRules = []Rule{{"remote.name", evenPaused, inParallel(state.LanePostgres, remoteName)}}

// nameCheckInterval is how often a standby leader that streams looks at its source's members. After
// a failure it waits ten times as long, as each attempt may leave a refused login in that log.
const nameCheckInterval = time.Minute

// remoteName checks whether the source cluster has a member with the same name as one of ours:
// before the server connects to it, when it resumes streaming, and once a minute. If so, the server
// connects under another name from then on. All our members' names are checked, because the
// source's leader has no slot that would reveal its own name.
func remoteName(now time.Time, v *state.View) Verdict {
	switch {
	case !v.IsStandbyLeader() || v.RemotePrimary() == nil || !v.HasData() || v.Local.Obs.NameTaken:
		return pass("we do not connect to another cluster under our name")
	case !knowsRevision1(v):
		return pass("this implementation of ha.Postgres cannot check names")
	case !isNameCheckDue(now, v):
		return pass("the source's members were checked recently, or the source is unreachable")
	}
	names := []string{v.Self.Name}
	for _, m := range v.Store.Cluster.Members {
		if !slices.Contains(names, m.Name) {
			names = append(names, m.Name)
		}
	}
	t := postgres.Task{Kind: postgres.TaskCheckName, Upstream: v.RemotePrimary(), Receivers: names}
	return act("checking whether the source cluster has a member with one of our names", state.RunTask{Task: t})
}

// isNameCheckDue asks only a source that has just answered: one that is gone must not hold up the
// promotion of this cluster.
func isNameCheckDue(now time.Time, v *state.View) bool {
	var last time.Time
	interval := nameCheckInterval
	if l := v.LastResult(postgres.TaskCheckName); l != nil {
		if last = l.At; l.Fault != nil {
			interval *= 10
		}
	}
	if sql := v.Local.Obs.SQL; sql != nil && sql.Replication() == "streaming" && !v.NeedsNewUpstream() {
		return v.Local.Resumed.After(last) || !v.Before(now, last.Add(interval))
	}
	clone := v.LastResult(postgres.TaskClone)
	return v.Rejoin.Lineage != nil && v.Rejoin.At.After(last) || v.Local.Cloned && clone != nil && clone.At.After(last)
}
