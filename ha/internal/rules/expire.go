package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// expiryRules remove the keys of a lost leader in a DCS that would be slow to do so.
var expiryRules = []Rule{
	{"pulse.expire", unlessPaused, inParallel(state.LaneStore, pulseExpire)},
}

// pulseExpire deletes the leader key and the member key of a leader whose recorded lease has
// expired. Otherwise Consul would keep them for the duration of another lease. The DCS refuses the
// deletion if the leader has renewed its lease meanwhile. The keys are left to expire if the leader
// runs Patroni or an older release, has no guard, or may be running in failsafe mode (safety 3.14).
func pulseExpire(now time.Time, v *state.View) Verdict {
	l, c := v.OtherLeader(), &v.Store.Cluster
	switch {
	case l == nil || l.Name == v.Self.Name || c.Renewal.TTL <= 0:
		return pass("no other member has a recorded leader lease")
	case v.Before(now, recordedLeaseEnd(now, v)):
		return pass("the leader lease may still be valid")
	case v.StoreChanged():
		return pass("the DCS was wiped, restored or replaced: its keys may come from a backup")
	case !v.HasData() || MemberPaused(v) || WhySelfBarred(now, v) != "":
		return pass("this node is not eligible for promotion")
	case v.Store.Urgent || v.Store.Sent.Before(recordedLeaseEnd(now, v)):
		return act("checking whether the leader has renewed its lease", state.LoadCluster{})
	}
	if why := whyRecordProvesNothing(v, l); why != "" {
		return pass(why)
	}
	r := dcs.Expire{
		Name: l.Name, Leader: l.Meta.Version, Member: c.Member(l.Name).Meta.Version, Renewal: c.Renewal.Version,
	}
	return act("the leader lease of "+l.Name+" has expired: deleting its keys", state.ExpireKey{Request: r}).asFailure()
}

// recordedLeaseEnd is when the leader's lease is over, unless the record changes. The count begins
// again after a gap in our own contact with the store: the leader may have had the same outage, and
// goes on without a failover if it is the first to return. In failsafe mode it also leads by our
// promise, which the previous agent process may have made.
func recordedLeaseEnd(now time.Time, v *state.View) time.Time {
	end := latest(v.Internal.Renewal.At, v.Store.Away).Add(v.Store.Cluster.Renewal.TTL)
	if len(v.Store.Cluster.Failsafe) > 0 {
		end = latest(end, v.Self.Started.Add(v.LongestTTL(now)))
	}
	return latest(end, v.Failsafe.Promise.Until)
}

// whyRecordProvesNothing says why the holder of l may write beyond its recorded lease. Only the
// holder writes the record, so one that is not older than the key is its own.
func whyRecordProvesNothing(v *state.View, l *dcs.Leader) string {
	c := &v.Store.Cluster
	switch m := c.Member(l.Name); {
	case c.Renewal.Leader != l.Name || c.Renewal.Version < l.Meta.Version:
		return "the record is that of an earlier leader"
	case m == nil || l.Meta.Session == "" || m.Meta.Session != l.Meta.Session:
		return "the leader has no member key under its session"
	case !c.Renewal.Guarded || m.Data.Tanist == "" || m.Data.Pause:
		return "no guard is known to stop the leader's server when that lease expires"
	case isUnlisted(c.Failsafe, v.Self.Name):
		return "the leader may be running in failsafe mode, and would not ask this node"
	}
	return ""
}
