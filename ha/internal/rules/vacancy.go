package rules

import (
	"cmp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// wasReleasedForUs reports whether the last leader stopped its server and then released its key for
// us: its member key names us, or an operator's request does. Keys of a backup prove nothing.
func wasReleasedForUs(now time.Time, v *state.View) bool {
	f, last := v.Store.Cluster.Failover, v.Vacancy.Last
	if last == nil || last.Data.Role != dcs.RoleDemoted || v.Store.Cluster.Member(last.Name) == nil ||
		v.StoreChanged() {
		return false
	}
	if last.Data.TanistHeir == v.Self.Name { // even if it has published a newer state since
		return last.Data.State == dcs.StateStopping || last.Data.State == dcs.StateStopped
	}
	// Every former leader publishes "demoted". Only a release publishes "stopping" with it.
	return last.Data.State == dcs.StateStopping && v.RequestDue(now, f) &&
		f.Leader != "" && f.Candidate == v.Self.Name && last.Name == f.Leader
}

// isHandoverComplete reports whether the key was released for us and we have all WAL that the last
// leader reported.
func isHandoverComplete(now time.Time, v *state.View) bool {
	return wasReleasedForUs(now, v) && hasReportedWAL(v)
}

// needsObservationAfterHandover reports whether the key was released for us, and our position was
// not observed since. The end of the WAL has arrived in between.
func needsObservationAfterHandover(now time.Time, v *state.View) bool {
	return wasReleasedForUs(now, v) && !isHandoverComplete(now, v) && !v.Local.Sent.After(v.Vacancy.Since)
}

// isRequestedCandidate reports whether an operator named this node as the candidate of a switchover
// or failover.
func isRequestedCandidate(now time.Time, v *state.View) bool {
	f := v.Store.Cluster.Failover
	return v.RequestDue(now, f) && f.Candidate == v.Self.Name
}

// announceTimeout is how long members get to announce themselves in a store that lists none.
func announceTimeout(v *state.View) time.Duration { return min(v.Settings.RetryTimeout, 5*time.Second) }

// lastLeaderName is the member that led last. An agent that has seen no leader takes it from
// /status.
func lastLeaderName(v *state.View) string {
	return cmp.Or(v.Vacancy.LastName, v.Store.Cluster.Status.Leader)
}

// electionSince is when the election began. In maintenance mode no member starts its server or
// takes the leader key, so that time uses up no wait for one.
func electionSince(v *state.View) time.Time { return latest(v.Vacancy.Since, v.Pause.Ended) }

// missingMembers lists the members of the old store that have not announced themselves in this one.
// A key restored from a backup does not count until it is written again. Members whose old key had
// no session are ignored.
func missingMembers(v *state.View) []string {
	var names []string
	for _, was := range v.Changed.Known {
		if was.Name == v.Self.Name || was.Meta.Session == "" {
			continue
		}
		is := v.Store.Cluster.Member(was.Name)
		isLive := storeIsBack(v) || slices.Contains(v.Internal.Rewritten, was.Name)
		if is == nil || is.Meta.Session == "" || (is.Meta.Session == was.Meta.Session && !isLive) {
			names = append(names, was.Name)
		}
	}
	return names
}

// storeIsBack reports whether the store in which we knew the cluster answers again, as it was.
func storeIsBack(v *state.View) bool {
	c := &v.Store.Cluster
	return c.StoreID != "" && c.StoreID == v.Changed.StoreID && c.Version >= v.Changed.Version
}
