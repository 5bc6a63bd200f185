package hatest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Failsafe is the profile of long outages of the store in failsafe mode, with everything that may
// happen to members during one: they are killed, frozen, cut off and started again, the store comes
// back for some only or for a moment, and the configuration is changed by those who reach it.
const Failsafe Profile = "failsafe"

// failsafeConfig is the dynamic configuration of a seed in which failsafe mode is on.
func failsafeConfig(seed uint64) string {
	return []string{`{"ttl":30,"loop_wait":10,"retry_timeout":10,"failsafe_mode":true}`,
		`{"ttl":20,"loop_wait":3,"retry_timeout":5,"failsafe_mode":true}`,
		`{"ttl":5,"loop_wait":1,"retry_timeout":2,"failsafe_mode":true}`}[seed%3]
}

// failsafeWorld is the world's state for failsafe mode. A clean outage is an outage of the store
// while all members are healthy.
type failsafeWorld struct {
	lastCommandID          uint64
	wantsCleanOutage       bool      // the next fault should be a clean outage
	expectedPrimary        *node     // the primary that must stay writable; nil if none
	until                  time.Time // how long it must stay writable
	outageStart, outageEnd time.Time // start and end of the outage
	disturbed              bool      // another fault has happened since the start
	cleanOutages           int       // number of clean outages so far
}

// sendFailsafeRound sends a failsafe request to each member. Each one replies or times out.
func (w *World) sendFailsafeRound(a *agent, r ha.Request, x ha.AskFailsafe) {
	var answers []ha.FailsafeAnswer
	promises := map[string]time.Time{} // when they end, by member
	missing := len(x.Members)
	if missing == 0 {
		w.clock.After(time.Millisecond, func() { a.deliver(ha.FailsafeAnswered{ID: r.ID, Sent: r.Sent}) })
		return
	}
	for _, name := range slices.Sorted(maps.Keys(x.Members)) {
		replied := false
		onReply := func(answer ha.FailsafeAnswer) {
			if replied {
				return
			}
			replied = true
			answer.Name = name
			answers = append(answers, answer)
			if missing--; missing == 0 {
				a.deliver(ha.FailsafeAnswered{ID: r.ID, Sent: r.Sent, Answers: answers})
				w.checkPromisesCover(a, r, promises)
			}
		}
		w.clock.At(r.Deadline, func() { onReply(ha.FailsafeAnswer{Problem: "timeout"}) })
		w.clock.After(w.randDuration(300*time.Microsecond, 5*time.Millisecond), func() {
			w.deliverFailsafeRequest(a, name, x.Ask, promises, onReply)
		})
	}
}

// deliverFailsafeRequest delivers the request to a member and returns its reply. Either may be
// lost.
func (w *World) deliverFailsafeRequest(
	a *agent, name string, ask ha.FailsafeAsk, promises map[string]time.Time, onReply func(ha.FailsafeAnswer),
) {
	replyDelay := w.randDuration(300*time.Microsecond, 5*time.Millisecond)
	if w.hasProfile(Failsafe) && w.failsafe.expectedPrimary == nil && w.rng.IntN(8) == 0 {
		replyDelay = w.randDuration(0, 2*time.Second)
	}
	if w.opts.SlowAnswers {
		replyDelay = w.randDuration(time.Second, 1900*time.Millisecond)
	}
	to := w.node(name)
	if to == nil || to.agent == nil {
		w.clock.After(replyDelay, func() { onReply(ha.FailsafeAnswer{Problem: "connection refused"}) })
		return
	}
	if a.n.cut[name] || (w.isLossy && w.rng.IntN(40) == 0) {
		return
	}
	w.failsafe.lastCommandID++
	b, id := to.agent, w.failsafe.lastCommandID
	if b.replyHandlers == nil {
		b.replyHandlers = map[uint64]func(ha.Reply){}
	}
	b.replyHandlers[id] = func(x ha.Reply) {
		answer := ha.FailsafeAnswer{Accepted: x.Promise != nil, Problem: x.Refused}
		if x.Promise != nil {
			answer.Promise, promises[name] = x.Promise.Until.Sub(b.now()), x.Promise.Until
			to.failsafeLSN, to.failsafeAgent = postgres.LSN(ask.LSN), b
			w.logf("%s accepts %s", name, a.n.name)
		}
		w.clock.After(replyDelay, func() {
			if !to.cut[a.n.name] {
				onReply(answer)
			}
		})
	}
	b.deliver(ha.Commanded{ID: id, Command: ha.Failsafe{Ask: ask}})
}

// checkPromisesCover checks that the authority that a round has given ends no later than any of its
// promises. A second or two beyond that would seldom show as two primaries: the margins hide it.
func (w *World) checkPromisesCover(a *agent, round ha.Request, promises map[string]time.Time) {
	auth := a.machine.View().Lease.Auth
	if !auth.ByFailsafe || auth.Sent.Before(round.Sent) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(promises)) {
		if excess := auth.End().Sub(promises[name]); excess > 0 {
			w.violate("the authority of %s outlasts the promise of %s by %s", a.n.name, name, excess)
		}
	}
}

// dispatchReply passes a reply to the handler that waits for it.
func (a *agent) dispatchReply(x ha.Reply) {
	if answer := a.replyHandlers[x.Command]; answer != nil {
		delete(a.replyHandlers, x.Command)
		answer(x)
	}
}

// failsafeFault causes an outage of the store, and more faults during it. It returns the time until
// the next fault.
func (w *World) failsafeFault(n *node) time.Duration {
	if f := &w.failsafe; f.wantsCleanOutage || w.rng.IntN(3) == 0 {
		if was := f.wantsCleanOutage; !w.startCleanOutage() && !was {
			f.wantsCleanOutage = true
			return w.randDuration(30*time.Second, 60*time.Second) // nothing goes wrong until then
		}
		f.wantsCleanOutage = false
		if f.expectedPrimary != nil {
			return f.until.Sub(w.clock.Now) + w.randDuration(5*time.Second, 30*time.Second)
		}
	}
	long := w.randDuration(3*time.Second, 90*time.Second)
	switch w.rng.IntN(9) {
	case 6:
		return w.isolateAndRestartOthers()
	case 7:
		w.endSession()
		return w.randDuration(time.Second, 20*time.Second)
	case 0:
		w.cutStore(w.leaderOr(n), long)
	case 1:
		for _, x := range w.nodes { // the store comes back one by one
			w.cutStore(x, long+w.randDuration(0, 20*time.Second))
		}
	case 2:
		w.ordinaryFault(n)
		return w.randDuration(time.Second, 20*time.Second)
	default:
		w.storeOutage(long)
	}
	w.markAllFaulted()
	for range w.rng.IntN(4) {
		x := w.leaderOr(w.nodes[w.rng.IntN(len(w.nodes))])
		w.clock.After(w.randDuration(0, long+5*time.Second), func() { w.faultDuringOutage(x, long) })
	}
	return long + w.randDuration(0, 40*time.Second)
}

// isolateAndRestartOthers cuts the leader off from the store until its key expires. While it leads
// on the promises of the other agents, these are restarted and cut off from it, so they remember
// nothing and cannot reach it. It returns the time until the next fault.
func (w *World) isolateAndRestartOthers() time.Duration {
	l := w.writableNode()
	if l == nil || l.agent == nil {
		return time.Second
	}
	ttl := l.agent.machine.View().Settings.TTL
	at := ttl + w.randDuration(500*time.Millisecond, ttl)
	w.cutStore(l, at+2*ttl)
	w.clock.After(at, func() {
		if !w.faultsActive {
			return
		}
		w.cutAll(l, 2*ttl)
		for _, n := range w.nodes {
			if n != l && n.agent != nil {
				n.lastFaultAt = w.clock.Now
				n.killAgent()
				w.restartAgent(n, w.randDuration(50*time.Millisecond, time.Second))
			}
		}
	})
	return at + 3*ttl
}

// faultDuringOutage injects a fault into a member while the store is unreachable.
func (w *World) faultDuringOutage(n *node, long time.Duration) {
	if !w.faultsActive {
		return
	}
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(9) {
	case 0, 1:
		n.killAgent()
		w.restartAgent(n, w.randDuration(100*time.Millisecond, 20*time.Second))
	case 2, 3:
		w.pauseAgent(n, w.randDuration(100*time.Millisecond, 40*time.Second))
	case 4:
		w.cutAll(n, w.randDuration(time.Second, long))
	case 5:
		w.cutPeers(n, w.randDuration(time.Second, long))
	case 6:
		n.killHost()
		w.restartAgent(n, w.randDuration(time.Second, 40*time.Second))
	case 7:
		w.changeFailsafeConfig()
	case 8:
		w.logf("%s postmaster killed", n.name)
		n.server.Kill()
	}
}

// changeFailsafeConfig simulates an operator who changes the ttl or failsafe_mode.
func (w *World) changeFailsafeConfig() {
	c, err := w.cluster()
	if err != nil || c.Config == nil {
		return
	}
	var old map[string]any
	if json.Unmarshal(c.Config.Raw, &old) != nil {
		return
	}
	raw := fmt.Sprintf(`{"ttl":%d,"loop_wait":%d,"retry_timeout":2,"failsafe_mode":%v}`,
		[]int{5, 20, 30}[w.rng.IntN(3)], 1+w.rng.IntN(3), w.rng.IntN(4) != 0)
	// The other settings stay. Maintenance mode must end by the check of tanistctl resume (C18).
	if w.hasProfile(Combined) || w.configHasPause(c.Config.Raw) {
		w.patchConfig(func(doc map[string]any) { _ = json.Unmarshal([]byte(raw), &doc) })
		return
	}
	w.logf("operator: %s", raw)
	if w.admin.PutConfig(context.Background(), c.Config.Version, []byte(raw)) == nil {
		w.markAllFaulted()
	}
}

// startCleanOutage makes the store unreachable while all members are healthy, and expects that
// clients do not notice. It returns false if a member is not healthy.
func (w *World) startCleanOutage() bool {
	p := w.writableNode()
	if p == nil || !w.isReadyForFailsafe(p) {
		return false
	}
	away := w.randDuration(5*time.Second, 60*time.Second)
	w.failsafe.expectedPrimary, w.failsafe.until = p, w.clock.Now.Add(away+20*time.Second)
	w.failsafe.outageStart, w.failsafe.outageEnd = w.clock.Now, w.clock.Now.Add(away)
	w.failsafe.cleanOutages, w.failsafe.disturbed = w.failsafe.cleanOutages+1, false
	w.logf("all are well: %s shall stay writable", p.name)
	w.storeOutage(away)
	if w.rng.IntN(2) == 0 { // pause the leader's agent, but not long enough for its guard to fire
		w.clock.After(w.randDuration(0, away), func() {
			if a := p.agent; a != nil {
				spare := 3 * time.Second
				if w.opts.SlowAnswers {
					// the store is tried first, and the members are given half of what is left then
					spare = 7 * time.Second
				}
				v := (*state.View)(a.machine.View()) // a watchdog may end the budget before the guard
				if left := min(v.Fence.Order.Fast.Sub(a.now()), v.Budget().Rule.Sub(a.now())); left > spare {
					w.pauseAgent(p, w.randDuration(0, left-spare))
				}
			}
		})
	}
	return true
}

// minTTLForSlowReplies leaves time for answers that take two seconds.
const minTTLForSlowReplies = 10 * time.Second

// isReadyForFailsafe reports whether nothing has failed for so long that failsafe mode must work.
func (w *World) isReadyForFailsafe(p *node) bool {
	c, err := w.cluster()
	if err != nil || w.storeDown || w.isLossy || w.storeRefuses || w.hold.openFaults > 0 {
		return false
	}
	if c.Leader == nil || c.Leader.Name != p.name || len(c.Failsafe) != len(w.nodes) {
		return false
	}
	for _, n := range w.nodes {
		a := n.agent
		if a == nil || n.storeCut || w.clock.Now.Before(n.pausedUntil) || n.server.Faults.Slow > 0 ||
			w.clock.Now.Sub(n.lastFaultAt) < 20*time.Second {
			return false
		}
		v := a.machine.View()
		if w.opts.SlowAnswers && v.Settings.TTL < minTTLForSlowReplies {
			return false // an operator has lowered it
		}
		knowsLeader := v.Store.Cluster.Leader != nil && v.Store.Cluster.Leader.Name == p.name
		if !v.Settings.Failsafe || !knowsLeader || v.Task != nil || len(v.Failsafe.Members) != len(w.nodes) {
			return false
		}
		for _, o := range w.nodes {
			if n.cut[o.name] {
				return false
			}
		}
	}
	l := p.agent.machine.View()
	return l.Lease.State == ha.LeaseHeld && l.Handover == nil &&
		l.Scheduled == nil && !l.Settings.Paused && l.Store.Cluster.Failover == nil
}

// checkFailsafe checks the guarantee of failsafe mode: clients do not notice an outage of the store
// alone.
func (w *World) checkFailsafe(writable *node) {
	f := &w.failsafe
	if f.expectedPrimary == nil || !w.clock.Now.Before(f.until) {
		f.expectedPrimary = nil
		return
	}
	for _, n := range w.nodes {
		f.disturbed = f.disturbed || n.lastFaultAt.After(f.outageStart) && !n.lastFaultAt.Equal(f.outageEnd)
	}
	if f.expectedPrimary != writable && f.expectedPrimary.outlastsPromises() && w.exempt(exemptRaisedTTL) {
		f.expectedPrimary = nil
	} else if f.expectedPrimary != writable && !w.isOutageDisturbed() {
		w.violate("%s is not writable any more, although the store alone was away and all members were well: %s",
			f.expectedPrimary.name, w.describeNodes())
	}
}

// outlastsPromises reports whether n has a watchdog, and a lease from a ttl that was just raised.
// Promises count for the former ttl then. They do not extend that lease, so the watchdog runs out.
func (n *node) outlastsPromises() bool {
	if n.agent == nil {
		return false
	}
	v, now := (*state.View)(n.agent.machine.View()), n.agent.now()
	isRecent := v.Lease.Auth.Sent.Before(v.TTLChanged.Add(v.LongestTTL(now)))
	wasRaised := v.LeastTTL != 0 && v.LeastTTL < v.Settings.TTL && isRecent
	runsOut := n.watchdog.running && n.w.clock.Now.Sub(n.watchdog.keptAliveAt) > n.watchdog.timeout/2
	return wasRaised && runsOut && !v.Lease.Auth.ByFailsafe && v.Lease.Auth.Holds(now)
}

// mustOutageStayClean reports whether a clean outage is under way, with no exemption for a fault.
func (w *World) mustOutageStayClean() bool {
	return w.failsafe.expectedPrimary != nil && !w.hasProfile(Combined)
}

// isOutageDisturbed reports whether a fault or a command that another feature had scheduled earlier
// fell into a clean outage. Then the store was not the only thing that failed.
func (w *World) isOutageDisturbed() bool {
	f := &w.failsafe
	return w.hasProfile(Combined) && (f.disturbed || f.expectedPrimary.frozen || f.expectedPrimary.inMaintenance()) &&
		w.exempt(exemptDisturbedOutage)
}
