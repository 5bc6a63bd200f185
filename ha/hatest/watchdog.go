package hatest

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Watched is the profile of agents and guards that are frozen together while the server runs. Only
// the machine's watchdog can stop the server then, so this fault hits only nodes that claim to have
// an armed one. Devices break, too.
const Watched Profile = "watched"

// watchdog is the device of one machine. It resets the machine, whatever runs on it, unless it is
// kept alive.
type watchdog struct {
	n             *node
	rng           *rand.Rand // separate, so that a device does not change the world's random draws
	settings      ha.WatchdogSettings
	broken        bool          // it cannot be opened
	failsIO       bool          // keepalives and stops fail
	fixedTimeout  time.Duration // a timeout that cannot be changed; 0 if it is configurable
	isUnstoppable bool          // it cannot be stopped

	owner            *agent // the agent that has it open
	exitingAgent     *agent // the last agent that exited by its own decision
	successor        *agent // the agent that could have taken it over shortly before the reset
	awaitedSweep     bool   // the successor first had to end the processes of a crashed server
	running          bool
	requestedTimeout time.Duration
	timeout          time.Duration
	keptAliveAt      time.Time
	failedAt         time.Time // the last I/O error
	generation       int       // counts keepalives and stops, to recognize an outdated timer
}

// newWatchdog draws a device and a mode; in most histories of the other profiles there is none.
func newWatchdog(n *node) *watchdog {
	o := n.w.opts
	d := &watchdog{n: n, rng: rand.New(rand.NewPCG(o.Seed, 0x7265_7365_74<<8|uint64(n.name[0])))}
	switch {
	case o.Profile == scripted || o.NoFence || n.isPatroni:
		return d
	case o.SlowAnswers: // a timeout of half the ttl leaves no time for replies that take two seconds
		return d
	case o.Profile == Elections:
		// The profile expects a leader at any moment. No node may be kept from leading by its
		// device, or be reset by one that cannot be stopped.
		return d
	case o.Profile != Watched && o.Seed/4%3 != 1:
		return d
	}
	ttl := o.initialSettings().TTL
	d.settings = ha.WatchdogSettings{Mode: ha.WatchdogAutomatic, SafetyMargin: 5 * time.Second}
	if d.rng.IntN(3) == 0 {
		d.settings.Mode = ha.WatchdogRequired
	}
	if d.rng.IntN(2) == 0 || ttl <= 5*time.Second || o.Profile == Odd || o.Profile == Freezes || o.Profile == Combined {
		d.settings.SafetyMargin = -time.Second
	}
	d.broken = d.rng.IntN(5) == 0 && n.name != "a"
	d.isUnstoppable = d.rng.IntN(6) == 0
	if d.settings.Mode == ha.WatchdogAutomatic && d.rng.IntN(4) == 0 {
		d.fixedTimeout = []time.Duration{ttl / 2, 2 * ttl}[d.rng.IntN(2)]
	}
	return d
}

// initialSettings are those of the first configuration.
func (o *Options) initialSettings() ha.Settings {
	s, _ := (&World{}).parseSettings([]byte(o.Config))
	return s
}

// name is the device's name, or empty if there is none.
func (d *watchdog) name() string {
	if d.settings.Mode == ha.WatchdogOff {
		return ""
	}
	return "watchdog"
}

// handle carries out a request of the agent.
func (d *watchdog) handle(a *agent, r ha.Request) {
	w := d.n.w
	act := func() {
		switch x := r.Action.(type) {
		case ha.CheckWatchdog:
			a.deliver(ha.WatchdogChecked{ID: r.ID, Fault: d.fault(d.check())})
		case ha.ArmWatchdog:
			problem := d.arm(a, x.Order)
			a.deliver(ha.WatchdogArmed{ID: r.ID, Order: x.Order, State: d.state(a), Fault: d.fault(problem)})
		case ha.DisarmWatchdog:
			problem := d.disarm()
			a.deliver(ha.WatchdogDisarmed{ID: r.ID, State: d.state(a), Fault: d.fault(problem)})
		}
	}
	w.clock.After(time.Duration(50+d.rng.IntN(500))*time.Microsecond, func() {
		switch {
		case a.alive() && w.clock.Now.Before(d.n.pausedUntil):
			a.at(d.n.pausedUntil.Add(time.Microsecond), act)
		case a.alive(), d.exitingAgent == a: // an exiting agent completes the calls that it has begun
			act()
		}
	})
}

func (d *watchdog) fault(problem string) *ha.Fault {
	if problem == "" {
		return nil
	}
	return &ha.Fault{Kind: ha.FaultOther, Text: problem}
}

// state is what the agent knows of the device: nothing, if it has not opened it.
func (d *watchdog) state(a *agent) ha.WatchdogState {
	if !d.running || d.owner != a {
		return ha.WatchdogState{}
	}
	return ha.WatchdogState{Running: true, Timeout: d.timeout, Endless: d.isUnstoppable}
}

func (d *watchdog) check() string {
	if d.broken {
		d.failedAt = d.n.w.clock.Now
		return "no such device"
	}
	return ""
}

// arm applies an order. It returns the problem, or "" on success.
func (d *watchdog) arm(a *agent, o ha.WatchdogOrder) string {
	late := func(counts time.Duration) bool {
		return !o.Before.IsZero() && a.now().After(o.Before.Add(o.Timeout-counts))
	}
	opened := !d.running || d.owner != a
	switch {
	case late(o.Timeout):
		return "too late"
	case opened && d.broken:
		return d.check()
	case d.failsIO && !opened:
		d.failedAt = d.n.w.clock.Now
		return "input/output error"
	}
	if opened && o.Renewal.IsZero() && d.n.server.Writable() && !d.n.inMaintenance() {
		d.n.w.violate("the watchdog of %s is opened without a renewal while its server takes writes", d.n.name)
	}
	d.owner, d.running, d.timeout = a, true, o.Timeout
	if d.fixedTimeout != 0 {
		d.timeout = d.fixedTimeout
	}
	misfit := o.Most != 0 && (d.timeout < o.Least || d.timeout > o.Most)
	if opened || d.requestedTimeout != o.Timeout {
		d.restartCountdown() // opening the device or setting its timeout restarts the countdown
	}
	d.requestedTimeout = o.Timeout
	switch {
	case (misfit || (opened && late(d.timeout))) && !d.isUnstoppable:
		d.turnOff()
		return "it counts something else, or it is too late"
	case misfit:
		return "it counts something else"
	case late(d.timeout):
		return "too late"
	}
	d.restartCountdown()
	return ""
}

// restartCountdown starts the device's timeout from now.
func (d *watchdog) restartCountdown() {
	w := d.n.w
	d.keptAliveAt = w.clock.Now
	d.generation++
	run := d.generation
	w.clock.After(d.timeout-takeOverTime, func() {
		if d.generation == run {
			d.successor = d.agentThatCanTakeOver()
			d.awaitedSweep = d.successor != nil && d.successor.awaitsSweep()
		}
	})
	w.clock.After(d.timeout, func() {
		if d.running && d.generation == run {
			d.reset()
		}
	})
}

// takeOverTime is how long a new agent may leave a running device alone once it may open it.
const takeOverTime = time.Second

// agentThatCanTakeOver returns the node's agent if it may open the device without a renewal.
func (d *watchdog) agentThatCanTakeOver() *agent {
	a, s := d.n.agent, d.n.server
	if a == nil {
		return nil
	}
	v := (*state.View)(a.machine.View())
	if v.IsPaused() && v.Store.Known {
		return a
	}
	isUnknown := !v.Local.Known || v.Local.Obs.DataDir == postgres.DataDirUnreadable || s.Faults.HungDisk
	if isUnknown || v.MayWrite() || s.Writable() {
		return nil
	}
	return a
}

// awaitsSweep reports whether a is in maintenance mode, where it has to read the store before it
// ends the processes of a crashed server.
func (a *agent) awaitsSweep() bool {
	v := (*state.View)(a.machine.View())
	return v.IsPaused() && !v.Store.Known && v.Local.Unswept
}

func (d *watchdog) disarm() string {
	switch {
	case !d.running:
		return ""
	case d.isUnstoppable:
		return "it cannot be stopped"
	case d.failsIO:
		d.failedAt = d.n.w.clock.Now
		return "input/output error"
	}
	// In automatic mode the agent may stop a device whose timeout is too short to be used.
	if s := d.n.server; s.Writable() && d.settings.Mode == ha.WatchdogRequired && !d.n.inMaintenance() {
		d.n.w.violate("the watchdog of %s is stopped while its server takes writes", d.n.name)
	}
	d.turnOff()
	return ""
}

func (d *watchdog) turnOff() { d.running, d.owner = false, nil; d.generation++ }

// reset ends everything on the machine, which comes back some time later. A reset without a fault
// is a violation.
func (d *watchdog) reset() {
	n, w := d.n, d.n.w
	w.logf("%s watchdog resets the machine", n.name)
	w.resets++
	isExcused := d.isResetJustified() && w.exempt(exemptWatchdogReset) ||
		d.awaitedSweep && n.agent != d.owner && w.exempt(exemptResetBeforeSweep) ||
		d.isAgentTooLate() && w.exempt(exemptLateDismissal) ||
		d.stopsFormerPrimary() && w.exempt(exemptStopOfFormerPrimary)
	if !isExcused {
		w.violate("the watchdog resets the machine of %s although nothing is wrong with it: %s",
			n.name, w.describeNodes())
	}
	d.turnOff()
	n.lastFaultAt = w.clock.Now
	n.killHost()
	w.restartAgent(n, w.randDuration(20*time.Second, time.Minute))
}

// onAgentExit checks that an agent that exits cleanly stops the device if its server is down.
func (d *watchdog) onAgentExit(a *agent, x ha.Quit) {
	n := d.n
	isNameTaken := strings.Contains(x.Problem, "there is already a node named")
	d.exitingAgent = a
	n.w.clock.After(10*time.Millisecond, func() { // time for the calls that it has begun
		leftRunning := d.running && d.owner == a && n.agent != a
		couldStop := !d.isUnstoppable && d.failedAt.Before(d.keptAliveAt)
		if leftRunning && couldStop && n.server.PID() == 0 && !n.server.Orphaned() &&
			!(isNameTaken && n.w.exempt(exemptResetOfNamesake)) {
			n.w.violate("the agent of %s has shut down cleanly, and has left its watchdog to reset the machine", n.name)
		}
	})
}

// isResetJustified reports whether a reset has a reason: nobody could keep the device alive, or a
// part of its server did not stop.
func (d *watchdog) isResetJustified() bool {
	n := d.n
	hadNoChance := n.agent != d.owner && n.agent != d.successor
	return n.agent == nil || hadNoChance || n.frozen || n.pausedUntil.After(d.keptAliveAt) ||
		n.server.Orphaned() || d.failedAt.After(d.keptAliveAt) || n.server.BeingKilled() || d.hasDiskJustAnswered()
}

// hasDiskJustAnswered reports whether a hung disk has kept the server's processes until a moment
// ago, so that the agent has had no time to see them gone.
func (d *watchdog) hasDiskJustAnswered() bool {
	n := d.n
	since := n.w.clock.Now.Sub(n.diskHangsUntil)
	return n.server.PID() == 0 && since >= 0 && since < takeOverTime
}

// isAgentTooLate reports whether an agent that is short of CPU time had only a moment in which to
// stop the device: the guard has just killed the server, or lets a shutdown checkpoint go on after
// the lease has ended.
func (d *watchdog) isAgentTooLate() bool {
	n := d.n
	isEnding := n.server.Stopping() || n.guardKilledAt.After(d.keptAliveAt)
	return n.throttledUntil.After(d.keptAliveAt) && isEnding && n.w.clock.Now.Sub(d.keptAliveAt) <= 2*time.Second
}

// stopsFormerPrimary reports whether the device cannot be stopped, and the agent stops a server
// that it has not seen as a standby since it was the primary.
func (d *watchdog) stopsFormerPrimary() bool {
	v := d.n.agent.machine.View()
	return d.isUnstoppable && v.Local.WasPrimary && v.Task != nil && v.Task.Task.Kind == postgres.TaskStop &&
		d.n.server.Observe().Standby
}

// watchdogFault injects a fault of this profile, or an ordinary one.
func (w *World) watchdogFault(n *node) {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(12) {
	case 0, 1:
		w.freezeAgentAndGuards(n)
	case 2, 3, 4: // the authority is running out already when it freezes
		w.cutStore(n, w.randDuration(10*time.Second, 60*time.Second))
		w.clock.After(w.randDuration(0, n.w.opts.initialSettings().TTL), func() { w.freezeAgentAndGuards(n) })
	case 5:
		w.freezeHost(n, w.randDuration(time.Second, 60*time.Second))
	case 6:
		n.watchdog.failsIO = n.watchdog.running
		w.logf("%s watchdog deaf %v", n.name, n.watchdog.failsIO)
		w.clock.After(w.randDuration(time.Second, 40*time.Second), func() { n.watchdog.failsIO = false })
	case 7:
		n.watchdog.broken = !n.watchdog.broken
		w.logf("%s watchdog broken %v", n.name, n.watchdog.broken)
	case 8:
		w.setRandomTTL()
	default:
		w.ordinaryFault(n)
	}
}

// freezeAgentAndGuards stops the agent and all guards of a node at once, and leaves its server
// running.
func (w *World) freezeAgentAndGuards(n *node) {
	if !n.claimsWatchdog() || !w.faultsActive {
		return
	}
	d := w.randDuration(5*time.Second, 90*time.Second)
	w.logf("%s agent and guard frozen for %s", n.name, d)
	n.lastFaultAt = w.clock.Now
	n.pausedUntil = w.clock.Now.Add(d)
	a := n.agent
	w.clock.After(d, func() { n.lastFaultAt = w.clock.Now; a.deliver(ha.Tick{}) })
	for _, g := range n.guards {
		g.frozenUntil = n.pausedUntil
		w.clock.At(g.frozenUntil, g.thaw)
	}
}

// claimsWatchdog reports whether a node claims that a watchdog watches it: its server was made
// writable by its present agent, under authority that lasts, and the watchdog is required, or
// armed.
func (n *node) claimsWatchdog() bool {
	a, d := n.agent, n.watchdog
	if a == nil || n.frozen || n.isUnguarded || n.w.clock.Now.Before(n.pausedUntil) ||
		!n.server.Writable() || n.server.Orphaned() || d.failsIO {
		return false
	}
	v := a.machine.View()
	switch {
	case v.Lease.State != ha.LeaseHeld || !v.Lease.Auth.Holds(n.w.clock.Now),
		v.LastTask == nil || v.LastTask.At.Before(v.Lease.Since):
		return false // it was found writable, or may not write
	case d.settings.Mode == ha.WatchdogRequired:
		return true
	}
	return d.running && d.owner == a && v.Watchdog.Order.Most != 0
}

// freezeAtPromotion freezes some nodes in the moment in which they are promoted.
func (w *World) freezeAtPromotion(n *node) {
	if w.opts.Profile == Watched && n.watchdog.rng.IntN(4) == 0 {
		w.clock.After(time.Duration(n.watchdog.rng.IntN(5000))*time.Microsecond, func() { w.freezeAgentAndGuards(n) })
	}
}

// isRequiredAndUnfit reports whether the node may not lead, as its device does not work or cannot
// fire within the ttl.
func (d *watchdog) isRequiredAndUnfit() bool {
	isTooSlow := d.settings.SafetyMargin > 0 && d.n.w.settings().TTL <= 2*d.settings.SafetyMargin
	return d.settings.Mode == ha.WatchdogRequired && (d.broken || d.failsIO || isTooSlow)
}

// repair makes all devices work, and the settings leave them time with any ttl.
func (d *watchdog) repair() {
	d.broken, d.failsIO = false, false
	if d.settings.Mode == ha.WatchdogRequired {
		d.settings.SafetyMargin = -time.Second
	}
}
