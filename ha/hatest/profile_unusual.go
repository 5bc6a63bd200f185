package hatest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
)

// Odd is the profile of people and stores that do what nobody expects: keys are deleted and filled
// with garbage by hand, the ttl changes again and again, a store refuses everything or every write
// at once, checkpoints take minutes while a switchover waits for them, servers are stopped by hand
// and take too long to start, members may suddenly not lead any more.
const Odd Profile = "odd"

// unusualFault injects one of these faults, or an ordinary one.
func (w *World) unusualFault(n *node) {
	n = w.leaderOr(n)
	n.lastFaultAt = w.clock.Now
	switch w.rng.IntN(17) {
	case 0, 1:
		w.setRandomTTL()
	case 2:
		w.corruptKey()
	case 3:
		w.refuseRequests(&w.storeRefuses, "refuses every request", w.randDuration(time.Second, 40*time.Second))
	case 4:
		w.refuseRequests(&w.storeReadOnly, "refuses every write", w.randDuration(time.Second, 60*time.Second))
	case 5, 6:
		n.server.Faults.Checkpoint = w.randDuration(time.Second, 90*time.Second)
		w.logf("%s checkpoints take %s", n.name, n.server.Faults.Checkpoint)
		w.clock.After(w.randDuration(10*time.Second, 60*time.Second), func() { n.server.Faults.Checkpoint = 0 })
		w.requestHandover(n)
	case 7:
		n.stopByHand()
	case 8:
		n.server.Faults.Slow = w.randDuration(time.Second, 40*time.Second)
		w.logf("%s is slow by %s", n.name, n.server.Faults.Slow)
		w.endFaultAfter(w.randDuration(time.Second, 60*time.Second), n.endSlowTasks)
		n.server.Kill()
	case 9:
		w.toggleNoFailover(n)
	case 10:
		n.server.Faults.Promotes = w.rng.IntN(6)
	case 11:
		w.scheduleSwitchover(n)
	case 12:
		w.changeUpstream(n)
	default:
		w.ordinaryFault(n)
	}
}

// changeUpstream lets a node stream from another than the leader, or from the leader again.
func (w *World) changeUpstream(n *node) {
	n.replicateFrom = ""
	if o := w.nodes[w.rng.IntN(len(w.nodes))]; o != n && o.replicateFrom == "" {
		n.replicateFrom = o.name
	}
	w.logf("%s replicates from %q", n.name, n.replicateFrom)
	n.reload()
}

// reload makes the node's own settings known to its agent.
func (n *node) reload() {
	if a := n.agent; a != nil && n.w.clock.Now.Before(n.pausedUntil) {
		a.at(n.pausedUntil, n.reload) // settings from now would undo what it reads first
		return
	}
	if n.agent != nil && n.agent.machine.View().Settings.Tags.NoFailover {
		n.taggedUntil = n.w.clock.Now
	}
	if n.agent != nil {
		n.agent.deliver(ha.SettingsChanged{Settings: n.withLocalSettings(n.agent.machine.View().Settings)})
	}
}

// setRandomTTL simulates an operator who changes the ttl in the dynamic configuration.
func (w *World) setRandomTTL() { w.setTTL([]int{5, 10, 20, 30, 60}[w.rng.IntN(5)]) }

// setTTL sets the ttl, and the times that go with it.
func (w *World) setTTL(ttl int) {
	c, err := w.cluster()
	if err != nil || c.Config == nil {
		return
	}
	raw := fmt.Appendf(nil, `{"ttl":%d,"loop_wait":%d,"retry_timeout":%d,"primary_start_timeout":%d}`,
		ttl, max(ttl/4, 1), max(ttl/4, 1), []int{0, 10, 300}[w.rng.IntN(3)])
	if w.configHasPause(c.Config.Raw) || w.hasProfile(Combined) { // the other settings stay
		w.patchConfig(func(doc map[string]any) { _ = json.Unmarshal(raw, &doc) })
		return
	}
	w.logf("operator: config %s", raw)
	w.markAllFaulted()
	_ = w.admin.PutConfig(context.Background(), c.Config.Version, raw)
}

// corruptKey deletes a key, or fills it with garbage. The member key of a leader stays: it is how
// others know that it runs.
func (w *World) corruptKey() {
	w.markAllFaulted()
	w.storeLostAt = w.clock.Now
	if w.rng.IntN(2) == 0 {
		key := []string{
			"leader", "initialize", "config", "status", "history",
			"tanist", "failover", "sync", "failsafe", "members/a",
		}[w.rng.IntN(10)]
		w.logf("operator: deletes %s", key)
		w.store.Delete(w.admin.Prefix() + key)
		return
	}
	keys := []string{"config", "status", "history", "tanist", "failover", "sync", "failsafe", "initialize"}
	key := keys[w.rng.IntN(8)]
	value := []string{"", "{", "garbage", "[]", `{"a":1}`, "7"}[w.rng.IntN(6)]
	w.logf("operator: %s is %q", key, value)
	w.store.Put(w.admin.Prefix()+key, []byte(value))
}

// refuseRequests sets one of the flags that make the store refuse requests, for d.
func (w *World) refuseRequests(flag *bool, text string, d time.Duration) {
	w.logf("the store %s for %s", text, d)
	w.markAllFaulted()
	*flag = true
	w.clock.After(d, func() { *flag = false; w.markAllFaulted() })
}

// applyRefusal returns the outcome of an operation: a refusal if the store refuses it, else fate.
func (w *World) applyRefusal(op memory.Op, fate memory.Fate) memory.Fate {
	writes := op.Kind == "open" || op.Txn != nil && len(op.Txn.Do) > 0
	switch {
	case w.storeRefuses:
		return memory.Refused
	case !w.storeReadOnly || !writes:
		return fate
	case w.storeOps%4 == 0: // as etcd does when its quota ends
		return memory.FullNow
	}
	return memory.Full
}

// toggleNoFailover forbids a node to lead, or allows it again.
func (w *World) toggleNoFailover(n *node) {
	n.noFailover = !n.noFailover
	w.logf("%s nofailover %v", n.name, n.noFailover)
	n.reload()
}

// withLocalSettings are s with the node's own tags.
func (n *node) withLocalSettings(s ha.Settings) ha.Settings {
	s.Site, s.Watchdog = n.configuredSite(), n.watchdog.settings
	s.Tags.NoFailover, s.Tags.ReplicateFrom, s.Tags.All = n.noFailover, n.replicateFrom, map[string]any{}
	maps.Copy(s.Tags.All, n.tags)
	if never, _ := n.tags["nofailover"].(bool); never {
		s.Tags.NoFailover = true
	}
	if priority, set := n.tags["failover_priority"].(int); set {
		s.Tags.FailoverPriority, s.Tags.NoFailover = max(priority, 0), s.Tags.NoFailover || priority <= 0
	}
	return s
}

// parseSettings reads the dynamic configuration for the node.
func (n *node) parseSettings(raw []byte) (ha.Settings, error) {
	s, err := n.w.parseSettings(raw)
	return n.withLocalSettings(s), err
}

// scheduleSwitchover simulates an operator who schedules a switchover to n.
func (w *World) scheduleSwitchover(n *node) {
	c, err := w.cluster()
	if err != nil || c.Leader == nil || c.Leader.Name == n.name || c.Failover != nil {
		return
	}
	at := w.clock.Now.Add(w.randDuration(0, 30*time.Second))
	w.logf("operator: switchover to %s at %s", n.name, at)
	f := dcs.Failover{Leader: c.Leader.Name, Candidate: n.name, ScheduledAt: &at}
	_ = w.admin.PutFailover(context.Background(), 0, f)
}

// endUnusualFaults ends the faults of the profile Odd.
func (w *World) endUnusualFaults() {
	w.storeRefuses, w.storeReadOnly = false, false
	for _, n := range w.nodes {
		n.server.Faults.Checkpoint = 0
		n.watchdog.repair()
		n.noFailover, n.replicateFrom, n.isSiteHidden = false, "", false
		n.reload()
	}
}
