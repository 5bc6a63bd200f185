package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// switching is the profile of tanistctl restore and upgrade, with their rollbacks, under a mix of
// modes. Most commands meet a fault or another operator while they run. A hold begins only between
// them: an open upgrade keeps a standby stopped, and a switch may need its rollback (safety 22).
const switching Profile = "switching"

// switchingFault runs a command, or plays an ordinary fault. It returns the time until the next.
func (w *World) switchingFault(n *node) time.Duration {
	if w.isLeavingMaintenance() {
		return 100 * time.Millisecond
	}
	if w.rng.IntN(5) == 0 {
		w.ordinaryFault(n)
		return w.randDuration(500*time.Millisecond, 25*time.Second)
	}
	if w.rng.IntN(3) == 0 {
		w.prepareAccident(w.leaderOr(n))
	}
	op := w.newSwitchOperator()
	if op == nil || !op.runAnyCommand() {
		return w.randDuration(time.Second, 5*time.Second)
	}
	for range w.rng.IntN(3) {
		switch end := w.clock.Now.Add(5 * time.Second); w.rng.IntN(8) {
		case 0:
			w.when(w.hasStandbyLinked, end, 0, w.pauseSwitch)
		case 1, 2, 3:
			isDown := func() bool { return w.writableNode() == nil }
			w.when(isDown, end, w.randDuration(0, 800*time.Millisecond), w.disturbSwitch)
		default:
			w.clock.After(w.randDuration(0, 2*time.Second), w.disturbSwitch)
		}
	}
	return w.randDuration(time.Second, 30*time.Second)
}

// prepareAccident gives a member a fault that shows only at a later step of a command.
func (w *World) prepareAccident(n *node) {
	n.lastFaultAt = w.clock.Now
	switch f, d := &n.server.Faults, w.randDuration(5*time.Second, 40*time.Second); w.rng.IntN(5) {
	case 0:
		f.Starts = 1 + w.rng.IntN(4)
		w.logf("%s fails its next %d starts", n.name, f.Starts)
	case 1:
		w.logf("%s receives nothing for %s", n.name, d)
		n.slowUntil = w.clock.Now.Add(d)
	case 2:
		w.setServerFlag(n, &f.DiskFull, "disk is full", d)
	default:
		f.Slow = max(f.Slow, w.randDuration(0, 20*time.Second))
		w.logf("%s is slow by %s for %s", n.name, f.Slow, d)
		w.endFaultAfter(d, n.endSlowTasks)
	}
}

// when aims a disturbance at a short step, if that is reached before end.
func (w *World) when(isReached func() bool, end time.Time, delay time.Duration, disturb func()) {
	switch {
	case isReached():
		w.clock.After(delay, disturb)
	case w.clock.Now.Before(end):
		w.clock.After(5*time.Millisecond, func() { w.when(isReached, end, delay, disturb) })
	}
}

func (w *World) hasStandbyLinked() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		s := n.server.Observe().Upgrade
		return n != w.lastHolder && s != nil && s.Stage == postgres.UpgradeBuilt
	})
}

func (w *World) mayDisturb() bool { return w.faultsActive && !w.hold.isOn && !w.isLeavingMaintenance() }

func (w *World) pauseSwitch() {
	if w.mayDisturb() {
		w.patchConfig(func(doc map[string]any) { doc["pause"] = true })
		w.clock.After(w.randDuration(time.Second, 30*time.Second), w.endMaintenance)
	}
}

// disturbSwitch plays a fault, or what another operator may do meanwhile.
func (w *World) disturbSwitch() {
	if !w.mayDisturb() {
		return
	}
	n, d := w.leaderOr(w.randNode()), w.randDuration(time.Second, 30*time.Second)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(16) {
	case 0, 1:
		w.sendCommand(n, ha.Restart{})
	case 2:
		w.pauseSwitch()
	case 3, 4:
		w.stopAgent(n)
	case 5:
		if op := w.newSwitchOperator(); op != nil {
			op.cancel()
		}
	case 6:
		w.replaceAgent(n, d)
	case 7, 8:
		w.drawFault(conditions)
	case 9, 10, 11:
		w.drawFault(incidents)
	default:
		w.ordinaryFault(n)
	}
}

// attendSwitches is the operator's part between the commands. An upgrade is finished when a hold is
// due, and after the last fault.
func (w *World) attendSwitches() {
	w.clock.After(2*time.Second, w.attendSwitches)
	op := w.newSwitchOperator()
	if op == nil {
		return
	}
	if l := w.writableNode(); l != nil && w.rng.IntN(10) == 0 {
		w.restores.backup, w.restores.backupOf = l.server.Snapshot(), op.keys.Initialize.SystemID
	}
	if w.writableNode() != nil && w.rng.IntN(4) == 0 {
		op.markAnalyzed()
	} else if (w.restores.delaysHold || !w.healedAt.IsZero()) && op.finishUpgrade() && !w.healedAt.IsZero() {
		w.calmAt = laterOf(w.calmAt, w.clock.Now)
	}
}

// delaysHold reports whether a switch is requested, has not reached all members yet, or is an
// unfinished upgrade. The operator then begins no other, but may roll it back.
func (w *World) delaysHold() bool {
	c, err := w.cluster()
	if w.opts.Profile != switching || err != nil {
		return false
	}
	r, u := c.CurrentRestore(), c.CurrentUpgrade()
	lacksNewData := func(n *node) bool {
		id, end := dataOf(n)
		return (r != nil || u != nil) && id != c.Initialize.SystemID || r != nil && uint32(end.Timeline) <= r.Timeline
	}
	w.restores.delaysHold = c.PendingRestore() != nil || c.PendingUpgrade() != nil || u != nil && !u.Finished ||
		slices.ContainsFunc(w.nodes, lacksNewData)
	return w.restores.delaysHold
}
