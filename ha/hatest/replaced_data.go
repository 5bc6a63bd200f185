package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// Backups and snapshots are taken all the time. These faults bring one back, and so give a member
// data that its name, its keys and its earlier confirmations say nothing about.

// takeCopies takes a base backup of the primary or a snapshot of a disk, about twice a minute.
func (w *World) takeCopies() {
	w.clock.After(w.randDuration(10*time.Second, 50*time.Second), w.takeCopies)
	n := w.leaderOr(w.randNode())
	switch o := n.server.Observe(); {
	case o.DataDir != postgres.DataDirReady || o.Closed || n == w.replacedDisk || w.healedAt != time.Time{}:
	case n.server.Writable() && (w.baseBackup == nil || w.rng.IntN(8) == 0):
		if backup, err := n.server.BaseBackup(); err == nil { // else the next attempt may succeed
			w.logf("%s is backed up", n.name)
			w.baseBackup = backup
		}
	default:
		n.snapshot = n.server.Snapshot()
	}
}

// restoreBackup loses a host with its disk. It comes back soon, with the last base backup. Half of
// the time the leader's host is lost with it.
func (w *World) restoreBackup(_ *node, d time.Duration) {
	n, leader := w.randNode(), w.writableNode()
	if w.baseBackup == nil || !w.mayReplaceDisk(n) {
		return
	}
	w.logf("%s is restored from a backup", n.name)
	w.replaceDisk(n, w.baseBackup)
	if leader != nil && leader != n && w.rng.IntN(2) == 0 {
		leader.lastFaultAt = w.clock.Now
		w.loseHost(leader, d)
	}
}

// rollBackLeader reverts the leader's machine to its last snapshot. The store shows that, or the
// fault is left out (A12).
func (w *World) rollBackLeader(*node, time.Duration) {
	n := w.writableNode()
	c, err := w.cluster()
	if err != nil || n == nil || n.snapshot == nil {
		return
	}
	isShown := c.Status.Leader == n.memberName && uint64(n.snapshot.Position().LSN) < c.Status.Optime
	if !isShown || !w.mayReplaceDisk(n) {
		return
	}
	w.logf("%s is reverted to a snapshot at %s", n.name, n.snapshot.Position())
	w.replaceDisk(n, n.snapshot)
}

// replaceDisk gives a member other data, and starts it again within the ttl. Half of the time its
// host is not rebooted for that, so that its leader key still looks like its own.
func (w *World) replaceDisk(n *node, data *pgmodel.Copy) {
	w.acknowledgeCommits() // those that this disk has confirmed, while it still has them
	n.lastFaultAt, w.replacedDisk, w.isRollbackHidden = w.clock.Now, n, false
	if n.killAgent(); w.rng.IntN(2) == 0 {
		n.killHost()
	}
	n.server.Restore(data)
	n.refusesAgent, n.unreplicatedRow = false, nil
	w.clock.After(w.randDuration(time.Second, w.settings().TTL), n.startAgentIfDown)
}

// mayReplaceDisk reports whether the cluster can recover by itself from the loss of n's data:
// another member that may lead has the rows.
func (w *World) mayReplaceDisk(n *node) bool {
	if w.source != nil || w.settings().Paused || w.hasProfile(Wiped) {
		return false
	}
	key := w.syncKey()
	isCopy := func(o *node) bool {
		isListed := key == nil || syncKeyOf(key).Lists(o.memberName)
		return o != n && isListed && o.server.Observe().DataDir == postgres.DataDirReady && w.hasSettledRows(o)
	}
	if w.replacedDisk != nil || w.writableNode() == nil || !slices.ContainsFunc(w.nodes, isCopy) {
		return !w.exempt(exemptLastCopy)
	}
	return true
}

// hasSettledRows reports whether n has all guaranteed rows, and all others but the newest.
func (w *World) hasSettledRows(n *node) bool {
	for _, c := range slices.Backward(w.commits) {
		if r := w.rows[c.row-1]; c.isGuaranteed || w.clock.Now.Sub(r.at) > 500*time.Millisecond {
			return n.server.Has(r.record) && w.clock.Now.Sub(r.at) < rowSettleTime
		}
	}
	return false
}

// detectHiddenRollback runs when n is promoted. A successor with less WAL than the snapshot of a
// reverted leader overwrites the evidence in /status. If that leader's agent had not read it, and
// the member leads again, the history ends: it has written its timeline twice (A12).
func (w *World) detectHiddenRollback(n *node) {
	switch r := w.replacedDisk; {
	case r == nil || r.server.Observe().Replaced != nil || r.server.Observe().Restored:
	case r == n && w.isRollbackHidden:
		w.leaveToOperator(exemptHiddenRollback, n.name+" leads with a snapshot that its agent could not recognize")
	case r != n && (r.agent == nil || r.agent.firstReadAt.IsZero()):
		w.isRollbackHidden = n.server.Position().LSN <= r.server.Position().LSN
	}
}

// noteRecoveredDisk ends the special state of replaced data once they have a commit that is new.
func (w *World) noteRecoveredDisk() {
	if n := w.replacedDisk; n != nil && len(w.commits) > 0 && n.agent != nil && w.hasSettledRows(n) {
		w.replacedDisk = nil
	}
}

// archiveForeignTimeline lets a test restore leave its timeline in the cluster's archive.
func (w *World) archiveForeignTimeline(*node, time.Duration) {
	l := w.writableNode()
	if l == nil || w.source != nil || w.hasProfile(Wiped) {
		return
	}
	if c, err := w.cluster(); err == nil && c.Status.Timeline == 0 && w.exempt(exemptNoKnownTimeline) {
		return
	}
	w.logf("a test restore of %s archives its timeline", l.name)
	l.server.ArchiveForeignTimeline()
}
