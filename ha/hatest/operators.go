package hatest

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// Operators is the profile of people at work: they restart members, now or later, have them
// reinitialized, ask for hand-overs, change settings, stop servers by hand, set tags, build
// cascades, pause single members, and switch maintenance mode on and off. All of it comes at bad
// moments: while one order is carried out the next is given, or something fails.
//
// They resume as tanistctl does: not while a server accepts writes whose agent has not confirmed
// the pause (safety 9.4).
const Operators Profile = "operators"

// operatorsFault lets somebody do one such thing, or something fail. Half of the time there is more
// to come at once.
func (w *World) operatorsFault(n *node) time.Duration {
	if w.resuming() {
		return 100 * time.Millisecond
	}
	n = w.leaderOr(n)
	n.touched = w.eng.Now
	switch w.rng.IntN(20) {
	case 0, 1, 2:
		w.order(n, ha.Restart{})
	case 3:
		w.order(n, ha.Restart{At: w.eng.Now.Add(w.bounded(time.Second, time.Minute))})
	case 4:
		w.order(n, ha.Restart{At: w.eng.Now.Add(10 * time.Second)})
		w.eng.After(w.bounded(0, 12*time.Second), func() { w.order(n, ha.CancelRestart{}) })
	case 5, 6:
		w.order(n, ha.Reinitialize{Force: w.rng.IntN(2) == 0, FromLeader: w.rng.IntN(2) == 0})
	case 7, 8:
		w.request(n)
	case 9:
		w.changeTimes()
	case 10:
		for _, x := range w.nodes { // without waiting for one another
			w.order(x, ha.Restart{})
		}
	case 11:
		n.stopByHand()
	case 12, 13:
		w.maintain()
	case 14:
		w.pauseMember(n)
	case 15:
		w.schedule(n)
	case 16:
		w.cascade(n)
	case 17:
		w.tag(n)
	default:
		w.fault(n)
	}
	if w.rng.IntN(2) == 0 {
		return w.bounded(0, 3*time.Second)
	}
	return w.bounded(5*time.Second, 40*time.Second)
}

// maintain switches maintenance mode on, until somebody resumes or its time is over. Most of the
// time something is done meanwhile that looks like a failure.
func (w *World) maintain() {
	lasts := w.bounded(time.Second, 3*time.Minute)
	if w.rng.IntN(3) == 0 {
		w.configure(func(c map[string]any) {
			c["pause"], c["tanist"] = true, map[string]any{"pause_until": w.eng.Now.Add(lasts).Format(time.RFC3339)}
		})
	} else {
		w.configure(func(c map[string]any) { c["pause"] = true })
		w.eng.After(lasts, w.resume)
	}
	during := func(f func(d time.Duration)) {
		w.eng.After(w.bounded(0, lasts), func() {
			if w.faulty && !w.resuming() {
				f(w.bounded(time.Second, lasts))
			}
		})
	}
	switch n := w.leaderOr(w.nodes[w.rng.IntN(len(w.nodes))]); w.rng.IntN(5) {
	case 0:
		during(w.outage)
	case 1: // the agents are replaced
		for _, x := range w.nodes {
			during(func(d time.Duration) { x.touched = w.eng.Now; x.killAgent(); w.restartAgent(x, d) })
		}
	case 2:
		during(func(time.Duration) { n.touched = w.eng.Now; w.stopAgent(n) })
	case 3:
		during(func(time.Duration) { w.promoteByHand(n) })
	}
}

// pauseMember pauses one member for a while. Most of the time its server is stopped by hand
// meanwhile.
func (w *World) pauseMember(n *node) {
	w.configure(func(c map[string]any) { ownSection(c)["paused_members"] = map[string]any{n.name: true} })
	lasts := w.bounded(time.Second, time.Minute)
	w.eng.After(lasts, w.resumeMembers)
	w.eng.After(w.bounded(0, lasts*3/2), func() {
		if w.faulty && !w.resuming() {
			n.touched = w.eng.Now
			n.stopByHand()
		}
	})
}

// resumeMembers ends the pause of all members.
func (w *World) resumeMembers() {
	if c, err := w.cluster(); err == nil && c.Config != nil && bytes.Contains(c.Config.Raw, []byte("paused_members")) {
		w.configure(func(c map[string]any) { delete(ownSection(c), "paused_members") })
	}
}

// ownSection is the section tanist of a dynamic configuration. It is added if it is missing.
func ownSection(doc map[string]any) map[string]any {
	own, ok := doc["tanist"].(map[string]any)
	if !ok {
		own = map[string]any{}
		doc["tanist"] = own
	}
	return own
}

// promoteByHand promotes a standby beside the leader, as people may in maintenance mode (safety
// 9.2). PostgreSQL gives the new timeline the next number that it knows of; one that is behind the
// others would take a number twice, which nobody can mend.
func (w *World) promoteByHand(n *node) {
	if _, standby := n.server.StandbySince(); !standby || !n.paused() {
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
	for _, x := range w.nodes {
		x.beside = x == n || x.server.Writable()
	}
	if n.server.PromoteByHand() == nil {
		w.byHand = append(w.byHand, handPromotion{n, n.server.Position(), w.eng.Now})
	}
}

// mayBoth reports whether two servers may take writes: somebody has promoted one of them by hand,
// and only one does so under the leader key.
func mayBoth(x, y *node) bool {
	leads := func(n *node) bool {
		return n.agent != nil && n.agent.machine.View().Lease.State == ha.LeaseHeld && n.agent.machine.View().Lease.Auth.Holds(n.agent.now())
	}
	return (x.beside || y.beside) && !(leads(x) && leads(y))
}

// resume ends maintenance mode as soon as that is right: the last leader has confirmed it, and
// hears of the end, or nobody writes.
func (w *World) resume() {
	c, err := w.cluster()
	if err != nil || c.Config == nil || !w.pausedBy(c.Config.Raw) {
		return
	}
	unaware := func(p *node) bool { return p.mayWrite() && (!confirmsPause(c, p.called) || !w.hears(p)) }
	if slices.ContainsFunc(w.nodes, unaware) {
		w.eng.After(time.Second, w.resume)
		return
	}
	if w.plays(Combined) && w.rng.IntN(2) == 0 { // as Patroni's tools do: the end time stays
		w.configure(func(doc map[string]any) { delete(doc, "pause") })
		return
	}
	w.configure(unpaused)
}

// mayWrite reports whether the server of n takes writes, or will when its host goes on.
func (n *node) mayWrite() bool {
	return n.server.Writable() || n.frozen && (n.server.Orphaned() || n.server.PID() != 0 && !n.server.Observe().Standby)
}

func confirmsPause(c dcs.Cluster, name string) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Name == name && m.Data.Pause })
}

// hears reports whether the agent of n hears from the store.
func (w *World) hears(n *node) bool {
	return n.agent != nil && !n.frozen && !n.storeCut && !w.storeDown && !w.lossy && !w.refuses && !w.eng.Now.Before(n.pausedUntil)
}

// resuming reports whether maintenance mode is over and a server that may write has no guard yet:
// what happens to its agent or to its link now nobody can make good, which is a numbered assumption
// (safety 9.4).
func (w *World) resuming() bool { return slices.ContainsFunc(w.nodes, (*node).resuming) }

func (n *node) resuming() bool {
	w := n.w
	if !n.server.Writable() || n.agent == nil || n.agent.machine.View().Pause.Ended.IsZero() && !n.paused() {
		return false
	}
	c, err := w.cluster()
	if err != nil || c.Config == nil || w.pausedBy(c.Config.Raw) {
		return false
	}
	return !slices.ContainsFunc(n.guards, func(g *guard) bool { return !g.dead && g.armed && g.lives() })
}

// pausedBy reports whether a dynamic configuration asks for maintenance mode.
func (w *World) pausedBy(raw []byte) bool {
	s, err := w.parse(raw)
	return err == nil && s.Paused
}

// configure changes the dynamic configuration as PATCH /config does.
func (w *World) configure(change func(map[string]any)) {
	c, err := w.cluster()
	if err != nil || c.Config == nil {
		return
	}
	raw := edited(c.Config.Raw, change)
	w.logf("operator: config %s", raw)
	w.touchAll()
	_ = w.admin.PutConfig(context.Background(), c.Config.Version, raw)
}

// edited is a JSON object with some keys changed. What is none stays as it is.
func edited(raw []byte, change func(map[string]any)) []byte {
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

// unpaused takes maintenance mode out of the dynamic configuration.
func unpaused(doc map[string]any) {
	delete(doc, "pause")
	delete(doc, "tanist")
}

// checkAnswered holds agents to answer every command, with the faults over.
func (w *World) checkAnswered() {
	for _, n := range w.nodes {
		if n.agent == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(n.agent.ordered)) {
			w.violate("%s has not answered %T, three minutes after the last fault: %s", n.name, n.agent.ordered[id], w.situation())
		}
	}
}
