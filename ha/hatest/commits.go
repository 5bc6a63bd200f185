package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// writtenRow is a row that a client has written.
type writtenRow struct {
	row     int
	record  pgmodel.Record
	end     postgres.Position
	at      time.Time
	ackedAt time.Time // zero if its client got no acknowledgement
	node    *node     // nil for the source of a standby cluster

	leftBehind bool      // it was lost as C7 allows
	exemption  exemption // under which it was acknowledged
}

// commit is an acknowledged row that no failover has lost so far.
type commit struct {
	row          int
	isGuaranteed bool      // it was acknowledged under /sync (C17)
	exemption    exemption // under which it may be lost nevertheless
}

// waitingCommit is a commit whose client waits for the acknowledgement.
type waitingCommit struct {
	row int
	pid int // of the postmaster
}

// clients is what the cluster has told its clients.
type clients struct {
	rows           []writtenRow // in order
	commits        []commit
	waitingCommits []waitingCommit // that wait for a synchronous standby
	lastServedAt   time.Time       // when a client with a new session last got an acknowledgement

	syncAtLastCommit *dcs.Sync
	protectsSites    bool // see checkCommitLeftSite
	hasManualCommits bool // some of commits have the exemption for names that were set by hand
}

// writeRow commits a row on a server. n is nil for the source of a standby cluster.
func (w *World) writeRow(s *pgmodel.Server, n *node) int {
	row := len(w.rows) + 1
	s.Write(row)
	log := s.Log()
	w.rows = append(w.rows, writtenRow{row: row, record: log[len(log)-1], end: s.Position(), at: w.clock.Now, node: n})
	return row
}

// writeRows lets a client commit a row on every server that takes it.
func (w *World) writeRows() {
	for _, n := range w.nodes {
		if n.server.Writable() {
			w.waitingCommits = append(w.waitingCommits, waitingCommit{w.writeRow(n.server, n), n.server.PID()})
		}
	}
	if w.source != nil {
		w.source.write()
	}
	w.acknowledgeCommits()
	w.noteRecoveredDisk()
	w.clock.After(w.randDuration(20*time.Millisecond, 300*time.Millisecond), w.writeRows)
}

// acknowledgeCommits acknowledges the commits that have reached enough standbys.
func (w *World) acknowledgeCommits() {
	key := w.syncKey()
	if w.isOutdated(key) || key != nil && key.Leader == "" {
		key = nil
	}
	w.updateGuarantees(key)
	w.waitingCommits = slices.DeleteFunc(w.waitingCommits, func(x waitingCommit) bool {
		r := &w.rows[x.row-1]
		switch s := r.node.server; {
		case s.PID() != x.pid || !s.Writable():
			return true // its client is disconnected
		case !s.Acknowledges(r.end.LSN):
			return false
		}
		w.acknowledge(r, key)
		return true
	})
}

func (w *World) acknowledge(r *writtenRow, key *dcs.Sync) {
	c := commit{row: r.row, isGuaranteed: key != nil}
	switch {
	case w.isOnContestedBranch(r.node, key):
		c.exemption = exemptManualBranch
	case key != nil && r.node.usesManualSyncNames() && syncKeyOf(key).Copies() > 0:
		c.exemption, w.hasManualCommits = exemptManualSyncNames, true
	}
	w.checkCommitLeftSite(r)
	w.commits, w.syncAtLastCommit = append(w.commits, c), key
	r.ackedAt, r.exemption = w.clock.Now, c.exemption
	if !r.node.server.Faults.RefusesSessions {
		w.lastServedAt = w.clock.Now
	}
	if r.node.agent == nil && w.settings().Paused || r.node.refusesAgent || w.storeReadOnly ||
		!w.reachesStore(r.node) && (w.settings().Paused || r.node.leavesOutOfFailsafe()) {
		w.unpublishedAt = w.clock.Now
	}
}

// leavesOutOfFailsafe reports whether the rounds of failsafe mode, which tell the leader's
// position, miss a member.
func (n *node) leavesOutOfFailsafe() bool {
	if n.agent == nil {
		return false
	}
	v := n.agent.machine.View()
	return v.Lease.Auth.ByFailsafe && len(v.Failsafe.Members) < len(n.w.nodes)
}

// updateGuarantees follows a change of /sync. Without it nothing is guaranteed, not even for rows
// that were acknowledged before.
func (w *World) updateGuarantees(key *dcs.Sync) {
	switch {
	case w.followsSource():
		w.commits = nil // the source decides which rows stay
	case key == nil && w.syncAtLastCommit != nil:
		wasLost := w.clock.Now.Sub(w.storeLostAt) < time.Second
		for i := range w.commits {
			if c := &w.commits[i]; !wasLost {
				c.isGuaranteed = false
			} else if c.isGuaranteed && c.exemption == "" {
				c.exemption = exemptSyncKeyLost
			}
		}
		w.syncAtLastCommit = nil
	case key != nil && w.hasManualCommits && syncKeyOf(key).Copies() <= 0: // nobody else is elected now
		for i, c := range w.commits {
			if by := w.rows[c.row-1].node; c.exemption == exemptManualSyncNames &&
				key.Leader == by.memberName && by.server.Writable() {
				w.commits[i].exemption, w.hasManualCommits = "", false
			}
		}
	}
}

// syncKey is /sync. It is needed for each commit, so it is read only after it has changed.
func (w *World) syncKey() *dcs.Sync {
	if !w.syncCached {
		c, err := w.cluster()
		w.sync, w.syncCached = c.Sync, err == nil
	}
	return w.sync
}

func syncKeyOf(s *dcs.Sync) synchronous.Key { return synchronous.KeyOf(s) }

// observe is what the agent sees of its server. The world knows whether commits wait there.
func (n *node) observe() postgres.Observation {
	o, w := n.server.Observe(), n.w
	if o.SQL != nil {
		isHere := func(x waitingCommit) bool { return w.rows[x.row-1].node == n }
		o.SQL.CommitsWait = w.isSynchronous() && slices.ContainsFunc(w.waitingCommits, isHere)
	}
	return n.withSlowRead(n.withSlowLogin(o))
}

// checkNoCommitWaits checks that commits are acknowledged again once the faults are over.
func (w *World) checkNoCommitWaits() {
	if len(w.waitingCommits) == 0 {
		return
	}
	oldest := w.rows[w.waitingCommits[0].row-1]
	if w.clock.Now.Sub(oldest.at) <= time.Minute || len(w.nodes) == 1 && w.exempt(w.whyNoCommitIsDue()) {
		return
	}
	w.violate("a commit on %s has waited for %.0f s, with the faults over: %s",
		oldest.node.name, w.clock.Now.Sub(oldest.at).Seconds(), w.describeNodes())
}
