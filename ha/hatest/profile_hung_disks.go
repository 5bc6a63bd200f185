package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// hungDisks is the profile in which disks hang, under a mix of modes (safety 1.9).
const hungDisks Profile = "hung-disks"

// hungDiskFault lets the primary's disk hang, or all disks. Half of the time another fault follows
// during the hang. It returns the time until the next fault.
func (w *World) hungDiskFault(n *node) time.Duration {
	l, s := w.writableNode(), w.settings()
	if l == nil || w.rng.IntN(4) == 0 {
		w.ordinaryFault(n)
		return w.randDuration(time.Second, time.Minute)
	}
	d := pgmodel.DiskHangThreshold + w.randDuration(0, s.LoopWait+3*s.TTL)
	hit, wasCalm := []*node{l}, w.isCalm()
	if w.rng.IntN(4) == 0 {
		hit = w.nodes
	}
	for _, x := range hit {
		w.hangDisk(x, d)
	}
	if w.rng.IntN(2) == 0 {
		w.clock.After(w.randDuration(0, d), func() { w.faultDuringHang(l) })
	} else if wasCalm {
		w.judgeHang(l, d, len(hit) == len(w.nodes))
	}
	return d + w.randDuration(s.TTL, 2*s.TTL+calmTime)
}

// hangDisk lets the disk of n hang for d. A hold does not keep this fault.
func (w *World) hangDisk(n *node, d time.Duration) {
	if n.server.Faults.HungDisk {
		return
	}
	w.logf("%s disk hangs for %s", n.name, d)
	n.lastFaultAt, n.diskHangsUntil = w.clock.Now, w.clock.Now.Add(d)
	var probeDelay time.Duration // the phase of a standby's loop against that of its leader
	if !n.server.Writable() {
		probeDelay = w.randDuration(0, w.settings().LoopWait)
	}
	n.server.HangDisk(probeDelay, w.rng.IntN(2) == 0)
	w.clock.After(d, func() { n.server.Faults.HungDisk = false })
}

func (w *World) faultDuringHang(l *node) {
	switch {
	case !w.faultsActive:
	case w.rng.IntN(3) == 0: // only its guard is left
		w.loseAgent(l, w.randDuration(time.Second, time.Minute))
	default:
		w.ordinaryFault(w.randNode())
	}
}

// judgeHang checks the outcome of a hang of d that is the only fault. The primary keeps running if
// no standby is better off, or if the hang ends within its lease. If the hang outlasts the lease,
// the end of the lease is all that the standbys wait for.
func (w *World) judgeHang(l *node, d time.Duration, hitsAll bool) {
	s, pid, began := w.settings(), l.server.PID(), w.clock.Now
	lease := ha.Authority{Sent: began, TTL: s.TTL}
	if l.watchdog.running {
		lease.TTL = min(lease.TTL, l.watchdog.timeout)
	}
	b := ha.NewBudget(lease, s.LoopWait)
	passes := pgmodel.DiskHangThreshold + b.Rule.Sub(began) - b.Period - time.Second
	replaced := pgmodel.DiskHangThreshold + s.LoopWait + b.Period + s.TTL + electionTime
	switch {
	case hitsAll || d < passes:
		w.clock.After(d+s.TTL, func() {
			if w.isUndisturbedSince(began) && (l.server.PID() != pid || !l.server.Writable()) {
				w.violate("%s was stopped for a hung disk that it should have waited out", l.name)
			}
		})
	case d > replaced:
		w.clock.After(replaced, func() {
			if x := w.writableNode(); x != nil && x != l || !w.isUndisturbedSince(began) {
				return
			}
			if !slices.ContainsFunc(w.nodes, func(n *node) bool { return n != l && !n.isBarred() }) {
				w.exempt(exemptNoCandidate)
				return
			}
			w.violate("the disk of %s has hung for %s, and no standby has taken over: %s",
				l.name, replaced, w.describeNodes())
		})
	}
}

const (
	electionTime = 5 * time.Second  // how long an election and a promotion take without faults
	calmTime     = 30 * time.Second // how long after a fault the cluster counts as calm
)

// isCalm reports whether the cluster has a primary and idle standbys, and no recent fault.
func (w *World) isCalm() bool {
	l := w.writableNode()
	isTroubled := func(n *node) bool {
		return n.agent == nil || n.server.Faults != (pgmodel.Faults{}) || n != l && !n.server.StreamsFrom(l.server)
	}
	c, err := w.cluster()
	return l != nil && err == nil && c.Failover == nil && w.hold.openFaults == 0 &&
		w.clock.Now.Sub(w.lastChangeAt()) > calmTime && !slices.ContainsFunc(w.nodes, isTroubled)
}

// isUndisturbedSince reports whether no fault has begun after t.
func (w *World) isUndisturbedSince(t time.Time) bool {
	return w.faultsActive && !w.hold.isOn && w.hold.openFaults == 0 && !w.isLossy &&
		!slices.ContainsFunc(w.nodes, func(n *node) bool { return n.lastFaultAt.After(t) })
}
