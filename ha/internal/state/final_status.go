package state

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// After a handover, /status has the end of the last leader's WAL. A standby that has reached that
// position has every acknowledged commit, even if it is not in /sync. The successor's reservation
// of a timeline voids this proof, because the successor may have accepted writes. If it releases
// the leader key before its server could, it renews the proof in that transaction (safety 7.5).

// IsProofRenewed reports whether a successor has renewed the proof, and no member has acquired the
// leader key since. Patroni reserves no timeline, but writes its name to /sync before a promotion.
func (v *View) IsProofRenewed() bool {
	return takeover.IsReservationUnused(v.Store.Cluster) && v.statusMatchesSync()
}

// statusMatchesSync reports whether /status and /sync are those of the same synchronous leader.
// Keys that were restored from a backup prove nothing.
func (v *View) statusMatchesSync() bool {
	leader := v.Store.Cluster.Status.Leader
	return leader != "" && leader == v.SyncKey().Leader && !v.StoreChanged()
}

// acquiresWithProof reports whether the proof holds for a request for the leader key. The request
// fails if the reservation or /sync has changed since the read that shows it.
func acquiresWithProof(v *View, r dcs.Acquire) bool {
	c := &v.Store.Cluster
	isFirstSuccessor := v.Vacancy.Internal.HandedOver && !v.Vacancy.Unseen && c.Status.Leader == v.Vacancy.LastName &&
		c.Status.Timeline >= c.Reserved.Timeline && v.statusMatchesSync()
	return r.Takeover == nil && r.Timeline > c.Reserved.Timeline && v.IsStandby() &&
		(isFirstSuccessor || v.IsProofRenewed())
}

// RenewedProof returns /status with the proof renewed, or nil if this node cannot renew it. The
// caller must know that the server has accepted no write under the present leader key.
func (v *View) RenewedProof() *dcs.Status {
	c := &v.Store.Cluster
	if !v.Lease.Internal.HasProof || postgres.Timeline(c.Reserved.Timeline) != v.Lease.Timeline {
		return nil
	}
	status := c.Status
	status.UnusedReservation = c.Reserved.Version
	return &status
}

// forgetUnusedKey drops what this node could restore when it releases the leader key, because its
// server may have accepted writes.
func (l *Lease) forgetUnusedKey() { l.SyncBefore, l.Internal.HasProof = nil, false }
