package rules

import (
	"cmp"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// comparePositions orders two positions (safety 3.2). The newer timeline wins, because its leader
// never acknowledged what an older timeline holds beyond the switch. Then the higher LSN wins. A
// timeline of zero is unknown, and only the LSNs are compared.
func comparePositions(a, b postgres.Position) int {
	if a.Timeline == 0 || b.Timeline == 0 {
		return cmp.Compare(a.LSN, b.LSN)
	}
	return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.LSN, b.LSN))
}

// hasReportedWAL reports whether we have all WAL that the last leader reported. Any leader in
// between that we missed would have reserved a timeline that we do not have.
func hasReportedWAL(v *state.View) bool {
	self, known := state.LocalPosition(&v.Local)
	return known && lagBehindLastLeader(v) <= 0 && self.Timeline >= postgres.Timeline(v.Store.Cluster.Reserved.Timeline)
}

// hasWALOfRenewedProof reports whether we have all WAL of a leader whose successors have only
// failed to be promoted (safety 7.5).
func hasWALOfRenewedProof(v *state.View) bool {
	self, _ := state.LocalPosition(&v.Local)
	return v.IsProofRenewed() && uint32(self.Timeline) == v.Store.Cluster.Status.Timeline && lagBehindLastLeader(v) <= 0
}

// lagBehindLastLeader is how many bytes this node is behind the last leader's last published
// position. It is negative if this node has more. WAL on an older timeline beyond the switch does
// not count, however long it is.
func lagBehindLastLeader(v *state.View) int64 {
	self, _ := state.LocalPosition(&v.Local)
	return lagOf(&v.Store.Cluster, self)
}

// lagOf is lagBehindLastLeader for any position.
func lagOf(c *dcs.Cluster, p postgres.Position) int64 {
	ours, shared := uint32(p.Timeline), uint64(p.LSN)
	history := lastLeadersHistory(c)
	n := len(history)
	if n > 0 && ours != 0 && (ours <= history[n-1].Timeline || ours < c.Status.Timeline) {
		// A timeline that a failover has abandoned has no line. It shares nothing with the leader's
		// after the last switch from an older one.
		next := slices.IndexFunc(history, func(h dcs.HistoryLine) bool { return h.Timeline > ours })
		if next < 0 {
			next = n
		}
		// Earlier releases publish switch points that descend (see postgres.ParseHistory).
		for _, h := range history[max(next-1, 0):] {
			shared = min(shared, h.LSN)
		}
	}
	return int64(c.Status.Optime) - int64(shared)
}

// lagsOnAbandonedTimeline reports whether a member lags too far to lead, although this node does
// not. Its timeline may be newer than ours, but the last leader has not continued it.
func lagsOnAbandonedTimeline(v *state.View, theirs postgres.Position) bool {
	c, limit := &v.Store.Cluster, v.Settings.MaximumLagOnFailover
	return uint32(theirs.Timeline) < c.Status.Timeline && lagOf(c, theirs) > limit && lagBehindLastLeader(v) <= limit
}

// lastLeadersHistory lists the switches that led to the position in /status.
func lastLeadersHistory(c *dcs.Cluster) dcs.History {
	last := c.Status.Switches
	if len(last) == 0 {
		return c.History
	}
	isReplaced := func(l dcs.HistoryLine) bool { return l.Timeline >= last[0].Timeline }
	return append(slices.DeleteFunc(slices.Clone(c.History), isReplaced), last...)
}
