package hatest

import (
	"slices"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// longRedo is an amount of WAL whose recovery is worth a hand-over.
const longRedo = 256 << 20

// drawRedo gives every other random crash a long recovery. It uses no random number, which would
// change the histories of all recorded seeds.
func (n *node) drawRedo() {
	if n.w.opts.Profile != scripted {
		n.server.Faults.Redo = uint64(n.server.PID()%2) * longRedo
	}
}

// checkCrashHandover checks that a leader hands over after a crash only when nothing can write on
// it any more, and its successor has all of its WAL (C8).
func (w *World) checkCrashHandover(a *agent, action ha.Action) {
	x, _ := action.(ha.ReleaseKey)
	s, heir := a.n.server, x.Request.Member.TanistHeir
	if heir == "" || s.PID() != 0 {
		return
	}
	if c := s.Observe().Control; c == nil || c.State != postgres.ControlInProduction {
		return
	}
	last := s.Log()[len(s.Log())-1]
	hasAll := func(n *node) bool { return n.memberName == heir && n.server.Has(last) }
	if s.Orphaned() || !slices.ContainsFunc(w.nodes, hasAll) && !slices.Contains(a.polls[heir].log, last) {
		w.violate("%s hands over after a crash, and %s lacks a part of its WAL (C8)", a.n.name, heir)
	}
}

// checkUnrecoveredFollower checks that a crashed primary gets no upstream before a recovery in
// single-user mode. Even with equal WAL, it may have files that only a rewind removes (safety 13).
func (w *World) checkUnrecoveredFollower(a *agent, action ha.Action) {
	x, _ := action.(ha.RunTask)
	if x.Task.Kind != postgres.TaskStart || x.Task.Upstream == nil {
		return
	}
	s, leader := a.n.server, w.node(x.Task.Upstream.Host)
	o := s.Observe()
	if o.Control == nil || o.Control.State != postgres.ControlInProduction || o.Standby || leader == nil {
		return
	}
	if leader.server.Writable() {
		w.violate("%s has crashed, and follows %s without a rewind", a.n.name, leader.name)
	}
}
