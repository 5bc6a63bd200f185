package hatest

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// Synchronous is the profile of synchronous replication: all faults, while the mode changes now and
// then, and members are restarted or reinitialized. A row that was acknowledged is on every server
// that is elected (an operator who names one may lose rows).
const Synchronous Profile = "synchronous"

// synchronousModes are what an operator may set.
var synchronousModes = []map[string]any{
	{"synchronous_mode": "on"},
	{"synchronous_mode": "quorum"},
	{"synchronous_mode": "on", "synchronous_mode_strict": true},
	{"synchronous_mode": "quorum", "synchronous_mode_strict": true},
	{"synchronous_mode": "on", "synchronous_node_count": 2},
	{"synchronous_mode": "quorum", "synchronous_node_count": 2},
	{},
}

func synchronousConfig(seed uint64, config string) string {
	modes := synchronousModes[:len(synchronousModes)-1]
	return string(edited([]byte(config), setMode(modes[seed/3%uint64(len(modes))])))
}

// setMode changes the mode of a dynamic configuration.
func setMode(mode map[string]any) func(map[string]any) {
	return func(doc map[string]any) {
		maps.DeleteFunc(doc, func(key string, _ any) bool { return strings.HasPrefix(key, "synchronous_") })
		maps.Copy(doc, mode)
	}
}

func (w *World) synchronousFault(n *node) {
	switch w.rng.IntN(16) {
	case 0:
		w.configure(setMode(synchronousModes[w.rng.IntN(len(synchronousModes))]))
	case 1:
		w.order(w.leaderOr(n), ha.Restart{})
	case 2:
		w.order(n, ha.Reinitialize{Force: w.rng.IntN(2) == 0})
	case 3:
		for _, x := range w.nodes { // the user's command forbids the next promotions
			x.server.Faults.PrePromotes = w.rng.IntN(3)
		}
		w.fault(n)
	case 4:
		w.setNamesByHand(w.leaderOr(n))
	case 5:
		w.crashWhileCommitsWait()
	case 6:
		w.cancelWaits()
	case 7:
		n.server.Faults.Unapplied = w.rng.IntN(100)
		n.server.Faults.Reread = time.Duration(n.server.Faults.Unapplied) * 100 * time.Millisecond
		w.logf("%s replays %d records late", n.name, n.server.Faults.Unapplied)
	case 8:
		w.loseLeaderAheadOf(n)
	default:
		w.fault(n)
	}
}

// crashWhileCommitsWait kills the primary's postmaster while it has rows that no standby has. The
// standbys may stay slow for longer than it waits for them.
func (w *World) crashWhileCommitsWait() {
	slow := w.eng.Now.Add(w.bounded(2*time.Second, 50*time.Second))
	for _, n := range w.nodes {
		n.slowUntil = slow
	}
	w.eng.After(time.Second, func() {
		if n := w.writableNode(); n != nil && w.faulty {
			w.logf("%s postmaster killed while commits wait", n.name)
			n.touched = w.eng.Now
			n.crash()
		}
	})
}

// loseLeaderAheadOf lets one standby fall behind. Then the leader's host fails, and that standby
// cannot ask the others how far they are. Sometimes the leader's agent is restarted meanwhile,
// without the store.
func (w *World) loseLeaderAheadOf(n *node) {
	behind := w.bounded(time.Second, 10*time.Second)
	n.slowUntil = w.eng.Now.Add(behind)
	if l := w.writableNode(); l != nil && !l.spared() && w.rng.IntN(3) == 0 {
		l.touched = w.eng.Now
		l.killAgent()
		w.cutStore(l, behind)
		w.restartAgent(l, 100*time.Millisecond)
	}
	w.eng.After(behind, func() {
		if l := w.writableNode(); l != nil && w.faulty {
			w.touchAll()
			l.killHost()
			w.restartAgent(l, w.bounded(time.Second, 60*time.Second))
			w.cutAll(n, w.bounded(time.Second, 50*time.Second))
		}
	})
}

// cancelWaits lets all clients cancel the wait of their commits. The rows stay in the primary's
// WAL, and nothing is promised for them.
func (w *World) cancelWaits() {
	w.logf("%d waiting commits are cancelled", len(w.commits))
	w.commits = nil
}

// restartsCrashed notes the last row of a crashed primary that is started again in synchronous
// mode: the start makes it visible.
func (w *World) restartsCrashed(n *node) {
	c, err := w.cluster()
	known, o := n.agent.machine.View().Store.Cluster.Sync, n.server.Observe()
	if err != nil || c.Sync == nil || known == nil || known.Version != c.Sync.Version || c.Sync.Leader != n.called ||
		synchronous.KeyOf(c.Sync).Copies() <= 0 || o.Standby || o.Control.State == postgres.ControlShutDown {
		return
	}
	for _, r := range slices.Backward(n.server.Log()) {
		if r.Row > 0 {
			n.unshared = &r
			return
		}
	}
}

// checkUnshared holds such a server closed until a standby has that row, or synchronous mode is off
// (safety section 8).
func (w *World) checkUnshared(n *node) {
	shared := slices.ContainsFunc(w.nodes, func(o *node) bool { return o != n && o.server.Has(*n.unshared) })
	switch {
	case shared || !n.server.Has(*n.unshared) || n.agent != nil && !n.agent.machine.View().Settings.Sync.On():
		n.unshared = nil
	case n.server.Writable() && !n.server.Orphaned():
		w.violate("%s shows row %d after a crash, which no standby has", n.name, n.unshared.Row)
	}
}

// setNamesByHand lets somebody remove synchronous_standby_names beside the agent, as the standbys
// are slow and commits wait, and take that back later. Then the host fails.
func (w *World) setNamesByHand(n *node) {
	was, slow := n.server.SyncNames(), w.eng.Now.Add(w.bounded(0, 20*time.Second))
	for _, x := range w.nodes {
		x.slowUntil = slow
	}
	w.eng.After(w.bounded(time.Second, 20*time.Second), func() {
		if w.faulty {
			n.touched = w.eng.Now
			n.killHost()
			w.restartAgent(n, w.bounded(time.Second, 60*time.Second))
		}
	})
	w.logf("%s synchronous_standby_names removed by hand: %s", n.name, was)
	n.setByHand("")
	w.eng.After(w.bounded(10*time.Millisecond, 5*time.Second), func() {
		w.logf("%s synchronous_standby_names set by hand: %s", n.name, was)
		n.setByHand(was) // the agent may have chosen other standbys by now
	})
}

// setByHand changes synchronous_standby_names behind the agent's back.
func (n *node) setByHand(names string) {
	n.byHand = append(n.byHand, names)
	n.server.SetSyncNames(names)
}

// waitsByHand reports whether commits wait by names that a person has set, and not by the agent's.
func (n *node) waitsByHand() bool {
	names := n.server.WaitsFor()
	if names == n.toldNames && names == n.server.SyncNames() {
		n.byHand = nil
	}
	return slices.Contains(n.byHand, names)
}

// commit is one whose client waits.
type commit struct {
	row  int
	end  postgres.LSN
	node *node
	pid  int // of the postmaster
	at   time.Time
}

func (w *World) commit(n *node, row int) {
	if w.plays(Synchronous) {
		w.commits = append(w.commits, commit{row, n.server.Position().LSN, n, n.server.PID(), w.eng.Now})
	}
}

// observe is what the agent sees of its server. The world knows whether commits wait there.
func (n *node) observe() postgres.Observation {
	o := n.server.Observe()
	if o.SQL != nil {
		o.SQL.CommitsWait = slices.ContainsFunc(n.w.commits, func(x commit) bool { return x.node == n })
	}
	return o
}

// acknowledge tells the clients whose commits are where they have to be. Without /sync nothing is
// promised, also not for what was acknowledged before.
func (w *World) acknowledge() {
	if !w.plays(Synchronous) {
		return
	}
	key := w.syncKey()
	if w.isOutdated(key) {
		key = nil
	}
	if key == nil || w.kept == nil || w.followsSource() {
		w.kept, w.early = map[int]bool{}, map[int]*node{}
	}
	promised := synchronous.KeyOf(key).Copies()
	for row, by := range w.early {
		// nobody else is elected from now on
		if promised <= 0 && key != nil && key.Leader == by.called && by.server.Writable() {
			w.kept[row] = true
			delete(w.early, row)
		}
	}
	w.commits = slices.DeleteFunc(w.commits, func(x commit) bool {
		switch s := x.node.server; {
		case s.PID() != x.pid || !s.Writable():
			return true // its client hears nothing any more
		case !s.Acknowledges(x.end):
			return false
		}
		switch {
		case key == nil || w.contested(x.node, key):
		case x.node.waitsByHand() && promised > 0:
			w.early[x.row] = x.node
		default:
			w.kept[x.row] = true
		}
		return true
	})
}

// syncKey is /sync. It is needed for each commit, so it is read only after it has changed.
func (w *World) syncKey() *dcs.Sync {
	if !w.syncRead {
		c, err := w.cluster()
		w.sync, w.syncRead = c.Sync, err == nil
	}
	return w.sync
}

// checkKept holds a server that was promoted to have every row that was acknowledged.
func (w *World) checkKept(n *node) {
	clear(w.early)
	if len(w.kept) == 0 {
		return
	}
	here := map[int]bool{}
	for _, r := range n.server.Log() {
		here[r.Row] = true
	}
	c, err := w.cluster()
	forced := n.beside || w.eng.Now.Before(w.operatorUntil) || err == nil && c.Failover != nil && c.Failover.Leader == ""
	for _, row := range slices.Sorted(maps.Keys(w.kept)) {
		if here[row] {
			continue
		}
		if !forced {
			w.violate("%s was promoted and lacks row %d, which %s had acknowledged %.1f s ago; /sync is %+v", n.name, row, w.rows[row-1].node.name,
				w.eng.Now.Sub(w.rows[row-1].at).Seconds(), c.Sync)
			return
		}
		delete(w.kept, row)
	}
}

// checkGivenUp holds a leader that gives the key up before its promotion to leave /sync as it found
// it: else those who could have led instead may not.
func (w *World) checkGivenUp(a *agent, e ha.Event) {
	if sql := a.machine.View().Local.Obs.SQL; sql != nil && !sql.InRecovery {
		a.found = nil // it was promoted; it may run as a standby again under the same key
	}
	_, acquired := e.(ha.Acquired)
	_, released := e.(ha.Released)
	if !w.plays(Synchronous) || !acquired && !released {
		return
	}
	o := a.n.server.Observe()
	waits := !a.machine.View().Settings.StandbyCluster && o.Standby && o.SQL != nil && !o.PromotionAsked
	c, err := w.cluster()
	if err != nil {
		return
	}
	switch x := e.(type) {
	case ha.Acquired:
		a.found = nil
		if x.Fault == nil && waits {
			a.found = &c
		}
	case ha.Released:
		if x.Fault == nil && waits && a.found != nil && !synchronous.KeyOf(a.found.Sync).Equal(synchronous.KeyOf(c.Sync)) {
			w.violate("%s has given the leader key up before its promotion, and /sync is %+v, which was %+v", a.n.name, c.Sync, a.found.Sync)
		}
	}
}

// checkWaiting holds the cluster to acknowledge again when the faults are over. A single member has
// no standby.
func (w *World) checkWaiting() {
	if len(w.nodes) > 1 && len(w.commits) > 0 && w.eng.Now.Sub(w.commits[0].at) > time.Minute {
		w.violate("a commit on %s has waited for %.0f s, with the faults over: %s", w.commits[0].node.name, w.eng.Now.Sub(w.commits[0].at).Seconds(), w.situation())
	}
}
