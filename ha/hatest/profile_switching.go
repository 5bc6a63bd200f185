package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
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
		w.clock.After(w.randDuration(0, time.Duration(1+w.rng.IntN(4))*500*time.Millisecond), w.disturbSwitch)
	}
	return w.randDuration(time.Second, 30*time.Second)
}

// prepareAccident gives a member a fault that shows only at a later step of a command.
func (w *World) prepareAccident(n *node) {
	n.lastFaultAt = w.clock.Now
	switch f, d := &n.server.Faults, w.randDuration(5*time.Second, 40*time.Second); w.rng.IntN(4) {
	case 0:
		f.Starts = 1 + w.rng.IntN(4)
		w.logf("%s fails its next %d starts", n.name, f.Starts)
	case 1:
		w.logf("%s receives nothing for %s", n.name, d)
		n.slowUntil = w.clock.Now.Add(d)
	default:
		f.Slow = max(f.Slow, w.randDuration(0, 20*time.Second))
		w.logf("%s is slow by %s for %s", n.name, f.Slow, d)
		w.endFaultAfter(d, n.endSlowTasks)
	}
}

// disturbSwitch plays a fault, or what another operator may do meanwhile.
func (w *World) disturbSwitch() {
	if !w.faultsActive || w.hold.isOn || w.isLeavingMaintenance() {
		return
	}
	n, d := w.leaderOr(w.randNode()), w.randDuration(time.Second, 30*time.Second)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(16) {
	case 0:
		w.sendCommand(n, ha.Restart{})
	case 1, 9, 10:
		w.patchConfig(func(doc map[string]any) { doc["pause"] = true })
		w.clock.After(d, w.endMaintenance)
	case 2:
		if op := w.newSwitchOperator(); op != nil {
			op.cancel()
		}
	case 3:
		w.setServerFlag(n, &n.server.Faults.DiskFull, "disk is full", d)
	case 4, 5:
		w.drawFault(conditions)
	case 6, 7, 8:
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

// delaysHold reports whether a switch is requested, has no primary yet, or is an unfinished
// upgrade. The operator then begins no other, but may roll it back.
func (w *World) delaysHold() bool {
	c, err := w.cluster()
	if w.opts.Profile != switching || err != nil {
		return false
	}
	r, u := c.CurrentRestore(), c.CurrentUpgrade()
	isOpen := c.PendingRestore() != nil || c.PendingUpgrade() != nil || u != nil && !u.Finished
	w.restores.delaysHold = isOpen || (r != nil || u != nil) && c.Status.Leader == ""
	return w.restores.delaysHold
}
