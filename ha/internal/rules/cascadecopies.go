package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// PostgreSQL copies logical slots only from a primary. So the agent of a standby with the tag
// replicatefrom copies them all from the leader, failover slots too. It does so also while the
// standby streams from the leader for a time, or each change of the upstream would cost the copies.
// The standbys in between pass hot_standby_feedback on, so the leader keeps what the copies need.

// syncsSlotsItself reports whether our standby has copies, and streams from the leader by its tags.
func syncsSlotsItself(v *state.View) bool {
	return v.Settings.Tags.ReplicateFrom == "" && v.CopiesSlots()
}

// relaysFeedback reports whether our standby needs hot_standby_feedback for copies in a cascade:
// its own, or those of a member below it.
func relaysFeedback(v *state.View) bool {
	if len(v.LogicalSlots()) == 0 || !v.HasLogicalWALLevel() || v.Settings.Tags.NoStream || syncsSlotsItself(v) {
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

// copySource is the server that a start takes copies from, where that may not be its upstream.
func copySource(v *state.View, upstream *postgres.Upstream) *postgres.Upstream {
	if upstream == nil || !v.CopiesAllSlots() {
		return nil
	}
	return v.LeaderUpstream()
}

// cascadeWarning names the logical slots of the leader that our standby cannot have although it may
// lead next, and says why; "": there are none.
func cascadeWarning(v *state.View) string {
	sql := v.Local.Obs.SQL
	why, hint := v.SlotCopyProblem()
	if sql == nil || !sql.InRecovery || v.Settings.Tags.NoFailover || why == "" || !v.HasLogicalWALLevel() {
		return ""
	}
	var names []string
	for _, s := range v.LogicalSlots() {
		if v.Store.Cluster.Status.Slots[s.Name] != 0 && sql.Slot(s.Name) == nil {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s has no copy of the logical slots %s, because %s: "+
		"if it is promoted, their consumers must start over. Tag it nofailover, or %s",
		v.Self.Name, strings.Join(names, ", "), why, hint)
}
