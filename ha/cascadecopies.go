package ha

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// PostgreSQL copies logical slots only from a primary. So the agent of a standby with the tag
// replicatefrom copies them all from the leader, failover slots too. It does so also while the
// standby streams from the leader for a time, or each change of the upstream would cost the copies.
// The standbys in between pass hot_standby_feedback on, so the leader keeps what the copies need.

// copiesAllSlots reports whether the agent makes and advances all copies on our standby.
func (v *View) copiesAllSlots() bool { return v.Settings.Tags.ReplicateFrom != "" && v.copiesSlots() }

// relays are the standbys between a member with that name and tag and the leader, by their tags.
func (v *View) relays(name, from string) []*dcs.Member {
	var chain []*dcs.Member
	c := &v.Store.Cluster
	for m := findMember(c, from); m != nil; m = findMember(c, replicateFrom(m)) {
		if m.Name == name || m == v.leaderMember() || slices.Contains(chain, m) {
			break
		}
		chain = append(chain, m)
	}
	return chain
}

// withoutRelayedFeedback is the version in the member keys of the releases 0.1.0 and 0.2.0. They
// send feedback only for copies of their own.
const withoutRelayedFeedback = "0.1.0"

// feedbackGap says why the feedback of a standby would not reach the leader, and what to do about
// it; "": it does reach it.
func (v *View) feedbackGap(name, from string) (why, hint string) {
	for _, m := range v.relays(name, from) {
		d := &m.Data
		ownCopies := d.TanistFormat >= 2 && !neverLeads(m) && replicateFrom(m) == ""
		switch {
		case streamless(m):
			return "its WAL comes from " + m.Name + ", which has the tag nostream", "change these tags"
		case d.Tanist == withoutRelayedFeedback && !ownCopies:
			return "the release on " + m.Name + " does not pass on hot_standby_feedback", "upgrade " + m.Name
		}
	}
	return "", ""
}

// copyObstacle says why our standby cannot keep copies, and what to do about it; "": it can.
func (v *View) copyObstacle() (why, hint string) {
	if v.Settings.Tags.NoStream {
		return "its tag nostream keeps it from streaming from the primary", "remove that tag"
	}
	return v.feedbackGap(v.Self.Name, v.Settings.Tags.ReplicateFrom)
}

// syncsSlotsItself reports whether our standby has copies, and streams from the leader by its tags.
func (v *View) syncsSlotsItself() bool { return v.Settings.Tags.ReplicateFrom == "" && v.copiesSlots() }

// relaysFeedback reports whether our standby needs hot_standby_feedback for copies in a cascade:
// its own, or those of a member below it.
func (v *View) relaysFeedback() bool {
	if len(v.logicalSlots()) == 0 || !v.decodes() || v.Settings.Tags.NoStream || v.syncsSlotsItself() {
		return false
	}
	if !v.Store.Known || v.copiesSlots() { // a restarted agent must not interrupt the feedback
		return true
	}
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		below := slices.ContainsFunc(v.relays(m.Name, replicateFrom(m)),
			func(r *dcs.Member) bool { return r.Name == v.Self.Name })
		if !below || m == v.leaderMember() || neverLeads(m) || streamless(m) {
			continue
		}
		if why, _ := v.feedbackGap(m.Name, replicateFrom(m)); why == "" {
			return true
		}
	}
	return false
}

// copySource is the server that a start takes copies from, where that may not be its upstream.
func (v *View) copySource(upstream *postgres.Upstream) *postgres.Upstream {
	if upstream == nil || !v.copiesAllSlots() {
		return nil
	}
	return v.leaderUpstream()
}

// cascadeWarning names the logical slots of the leader that our standby cannot have although it may
// lead next, and says why; "": there are none.
func (v *View) cascadeWarning() string {
	sql := v.Local.Obs.SQL
	why, hint := v.copyObstacle()
	if sql == nil || !sql.InRecovery || v.Settings.Tags.NoFailover || why == "" || !v.decodes() {
		return ""
	}
	var names []string
	for _, s := range v.logicalSlots() {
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
