package hatest

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Operators is the profile of people at work: they restart members, now or later, have them
// reinitialized, ask for hand-overs, change settings, stop servers by hand, set tags, build
// cascades, pause single members, and switch maintenance mode on and off. All of it comes at bad
// moments: while one order is carried out the next is given, or something fails.
//
// They resume by the check of tanistctl (safety 9.4).
const Operators Profile = "operators"

// operatorsFault plays one such operation, or an ordinary fault. Half of the time the next one
// follows at once.
func (w *World) operatorsFault(n *node) time.Duration {
	if w.isLeavingMaintenance() {
		return 100 * time.Millisecond
	}
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(20) {
	case 0, 1, 2:
		w.sendCommand(n, ha.Restart{})
	case 3:
		w.sendCommand(n, ha.Restart{At: w.clock.Now.Add(w.randDuration(time.Second, time.Minute))})
	case 4:
		w.sendCommand(n, ha.Restart{At: w.clock.Now.Add(10 * time.Second)})
		w.clock.After(w.randDuration(0, 12*time.Second), func() { w.sendCommand(n, ha.CancelRestart{}) })
	case 5, 6:
		w.sendCommand(n, ha.Reinitialize{Force: w.rng.IntN(2) == 0, FromLeader: w.rng.IntN(2) == 0})
	case 7, 8:
		w.requestHandover(n)
	case 9:
		w.setRandomTTL()
	case 10:
		for _, x := range w.nodes { // without waiting for one another
			w.sendCommand(x, ha.Restart{})
		}
	case 11:
		n.stopByHand()
	case 12, 13:
		w.startMaintenance()
	case 14:
		w.pauseMember(n)
	case 15:
		w.scheduleSwitchover(n)
	case 16:
		w.changeUpstream(n)
	case 17:
		w.toggleNoFailover(n)
	default:
		w.ordinaryFault(n)
	}
	if w.rng.IntN(2) == 0 {
		return w.randDuration(0, 3*time.Second)
	}
	return w.randDuration(5*time.Second, 40*time.Second)
}

// startMaintenance switches maintenance mode on, until it is resumed or expires. Something is done
// meanwhile that looks like a failure.
func (w *World) startMaintenance() {
	lasts := w.randDuration(time.Second, 3*time.Minute)
	if w.rng.IntN(3) == 0 {
		w.patchConfig(func(c map[string]any) {
			c["pause"], c["tanist"] = true, map[string]any{"pause_until": w.clock.Now.Add(lasts).Format(time.RFC3339)}
		})
	} else {
		w.patchConfig(func(c map[string]any) { c["pause"] = true })
		w.clock.After(lasts, w.endMaintenance)
	}
	during := func(f func(d time.Duration)) {
		w.clock.After(w.randDuration(0, lasts), func() {
			// Another pause may have ended this one early, so a clean outage may have begun.
			if w.faultsActive && !w.isLeavingMaintenance() &&
				!(w.mustOutageStayClean() && w.exempt(exemptCleanOutage)) {
				f(w.randDuration(time.Second, lasts))
			}
		})
	}
	switch n := w.leaderOr(w.nodes[w.rng.IntN(len(w.nodes))]); w.rng.IntN(5) {
	case 0:
		during(w.storeOutage)
	case 1: // the agents are replaced
		for _, x := range w.nodes {
			during(func(d time.Duration) { x.lastFaultAt = w.clock.Now; x.killAgent(); w.restartAgent(x, d) })
		}
	case 2:
		during(func(time.Duration) { n.lastFaultAt = w.clock.Now; w.stopAgent(n) })
	case 3:
		during(func(time.Duration) { w.promoteByHand(n) })
	case 4: // its server runs on without an agent, beyond the end of the mode
		during(func(time.Duration) { w.loseAgent(n, lasts+w.randDuration(0, 2*time.Minute)) })
	}
}

// pauseMember pauses one member for a while. Most of the time its server is stopped by hand
// meanwhile.
func (w *World) pauseMember(n *node) {
	w.patchConfig(func(c map[string]any) { tanistSection(c)["paused_members"] = map[string]any{n.name: true} })
	lasts := w.randDuration(time.Second, time.Minute)
	w.clock.After(lasts, w.resumeMembers)
	w.clock.After(w.randDuration(0, lasts*3/2), func() {
		if w.faultsActive && !w.isLeavingMaintenance() {
			n.lastFaultAt = w.clock.Now
			n.stopByHand()
		}
	})
}

// resumeMembers ends the pause of all members. After the last fault, it waits for a /config that
// the store has lost.
func (w *World) resumeMembers() {
	c, err := w.cluster()
	isCalm := !w.healedAt.IsZero()
	switch {
	case err != nil:
	case c.Config == nil && isCalm:
		w.clock.After(time.Second, w.resumeMembers)
	case c.Config != nil && bytes.Contains(c.Config.Raw, []byte("paused_members")):
		if isCalm {
			w.calmAt = laterOf(w.calmAt, w.clock.Now)
		}
		w.patchConfig(func(c map[string]any) { delete(tanistSection(c), "paused_members") })
	}
}

// tanistSection is the section tanist of a dynamic configuration. It is added if it is missing.
func tanistSection(doc map[string]any) map[string]any {
	own, ok := doc["tanist"].(map[string]any)
	if !ok {
		own = map[string]any{}
		doc["tanist"] = own
	}
	return own
}

// promoteByHand promotes a standby while the leader runs, as operators may in maintenance mode
// (safety 9.2). PostgreSQL gives the new timeline the next number that it knows of. A standby that
// is behind the others would reuse a number, which cannot be repaired, so it is skipped.
func (w *World) promoteByHand(n *node) {
	if _, standby := n.server.StandbySince(); !standby || !n.inMaintenance() {
		return
	}
	if c, err := w.cluster(); err != nil || c.Reserved.Timeline > uint32(n.server.Position().Timeline) {
		return // a promotion with that number may be under way (C9 of the guarantees)
	}
	for _, x := range w.nodes {
		if x.server.Position().Timeline > n.server.Position().Timeline {
			return
		}
	}
	w.logf("%s promoted by hand", n.name)
	w.rivalsUnmanagedAt = w.clock.Now // maintenance mode may have ended a moment ago
	for _, x := range w.nodes {
		// A primary that is frozen, or that its agent is restarting, will write again.
		holdsKey := x.agent != nil && x.agent.machine.View().Lease.State == ha.LeaseHeld
		isAway := holdsKey || x.frozen && x.server.PID() != 0
		x.hasRivalPrimary = x == n || x.server.Writable() || isAway && !x.server.Observe().Standby
	}
	_ = n.promoteByHand() // a refusal changes nothing
}

// mayBothWrite reports whether two servers may take writes: an operator has promoted one of them by
// hand, only one does so under the leader key, and the agents could not yet stop the other.
func (w *World) mayBothWrite(x, y *node) bool {
	leads := func(n *node) bool {
		if n.agent == nil {
			return false
		}
		l := &n.agent.machine.View().Lease
		// paused.acquire does not wait for the end of the failsafe promises that n already has.
		isOvertaken := l.Auth.ByFailsafe && !n.agent.toWorldTime(l.Auth.Sent).After(w.lastAcquireAt)
		return l.State == ha.LeaseHeld && l.Auth.Holds(n.agent.now()) && !isOvertaken
	}
	isRecent := w.clock.Now.Sub(w.rivalsUnmanagedAt) < w.longestTTL
	return (x.hasRivalPrimary || y.hasRivalPrimary) && !(leads(x) && leads(y)) && isRecent &&
		w.exempt(exemptSecondPrimary)
}

// reachesStore reports whether the agent of n runs and reliably reaches the store.
func (w *World) reachesStore(n *node) bool {
	storeWorks := !w.storeDown && !w.isLossy && !w.storeRefuses
	return n.agent != nil && !n.frozen && !n.storeCut && storeWorks && !w.clock.Now.Before(n.pausedUntil)
}

// isLeavingMaintenance reports whether maintenance mode is over and a writable server has no guard
// yet. A fault of its agent or its link would now be unsafe, so a numbered assumption excludes it
// (safety 9.4).
func (w *World) isLeavingMaintenance() bool {
	return slices.ContainsFunc(w.nodes, (*node).isLeavingMaintenance)
}

func (n *node) isLeavingMaintenance() bool {
	w := n.w
	if !n.server.Writable() || n.agent == nil || n.agent.machine.View().Pause.Ended.IsZero() && !n.inMaintenance() {
		return false
	}
	isGuarded := slices.ContainsFunc(n.guards, func(g *guard) bool { return !g.dead && g.armed && g.isTargetAlive() })
	return !w.settings().Paused && !isGuarded && w.exempt(exemptResuming)
}

// configHasPause reports whether a dynamic configuration asks for maintenance mode.
func (w *World) configHasPause(raw []byte) bool {
	s, err := w.parseSettings(raw)
	return err == nil && s.Paused
}

// patchConfig changes the dynamic configuration as PATCH /config does.
func (w *World) patchConfig(change func(map[string]any)) {
	c, err := w.cluster()
	if err != nil || c.Config == nil {
		return
	}
	raw := editJSON(c.Config.Raw, change)
	w.logf("operator: config %s", raw)
	w.markAllFaulted()
	_ = w.admin.PutConfig(context.Background(), c.Config.Version, raw)
}

// editJSON applies change to a JSON object. Anything else is returned as it is.
func editJSON(raw []byte, change func(map[string]any)) []byte {
	doc := map[string]any{}
	if json.Unmarshal(raw, &doc) != nil {
		return raw
	}
	change(doc)
	out, err := json.Marshal(doc)
	if err != nil {
		return raw
	}
	return out
}

// removePause takes maintenance mode out of the dynamic configuration.
func removePause(doc map[string]any) {
	delete(doc, "pause")
	delete(doc, "tanist")
}

// checkCommandsAnswered checks that every command has had its reply once the faults are over.
func (w *World) checkCommandsAnswered() {
	for _, n := range w.nodes {
		if n.agent == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(n.agent.pendingCommands)) {
			w.violate("%s has not answered %T, three minutes after the last fault: %s",
				n.name, n.agent.pendingCommands[id], w.describeNodes())
		}
	}
}
