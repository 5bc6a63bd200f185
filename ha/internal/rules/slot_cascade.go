package rules

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// PostgreSQL copies logical slots only from a primary. So the agent of a standby with the tag
// replicatefrom copies them all from the leader, including failover slots. It also does so while
// the standby temporarily streams from the leader. Otherwise each change of upstream would lose the
// copies. The standbys in between relay hot_standby_feedback, so the leader keeps what the copies
// need.

// syncsSlotsItself reports whether our standby keeps copies of logical slots and, by its tags,
// streams from the leader. A server that cannot be asked may have copies that the configuration no
// longer names, so their synchronization stays on.
func syncsSlotsItself(v *state.View) bool {
	mayHaveCopies := v.Local.Obs.SQL == nil && v.Configured.Internal.SyncSlots &&
		v.HasLogicalWALLevel() && !v.Settings.Tags.NoStream
	return v.Settings.Tags.ReplicateFrom == "" && (v.CopiesSlots() || mayHaveCopies)
}

// relaysFeedback reports whether our standby needs hot_standby_feedback for copies in a cascade:
// its own, or those of a member below it.
func relaysFeedback(v *state.View) bool {
	if len(v.LogicalSlots()) == 0 || !v.MayHaveLogicalSlots() || v.Settings.Tags.NoStream || syncsSlotsItself(v) {
		return false
	}
	if !v.Store.Known || v.CopiesSlots() { // a restarted agent must not interrupt the feedback
		return true
	}
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		below := slices.ContainsFunc(v.IntermediateStandbys(m.Name, state.ReplicateFrom(m)),
			func(r *dcs.Member) bool { return r.Name == v.Self.Name })
		if !below || m == v.LeaderMember() || state.NeverLeads(m) || state.NeverStreams(m) {
			continue
		}
		if why, _ := v.FeedbackProblem(m.Name, state.ReplicateFrom(m)); why == "" {
			return true
		}
	}
	return false
}

// slotCopySource is the server that a start copies slots from, if that may differ from its
// upstream.
func slotCopySource(v *state.View, upstream *postgres.Upstream) *postgres.Upstream {
	if upstream == nil || !v.CopiesAllSlots() {
		return nil
	}
	return v.LeaderUpstream()
}

// slotsFollowMemberKeys reports whether an unused slot here advances by the position in a member
// key.
func slotsFollowMemberKeys(v *state.View) bool {
	sql := v.Local.Obs.SQL
	return sql != nil &&
		slices.ContainsFunc(sql.Slots, func(s postgres.Slot) bool { return v.FollowedMember(s) != nil })
}

// cascadesWithPatroni reports whether a Patroni member is our cascade upstream, or we are its. A
// standby hears of changed member keys through /news, which Patroni does not write.
func cascadesWithPatroni(v *state.View) bool {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Data.Tanist == "" && (m.Name == v.Settings.Tags.ReplicateFrom || state.ReplicateFrom(m) == v.Self.Name) {
			return true
		}
	}
	return false
}
