package hatest

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// lasting is the profile in which one hold follows the other, under a mix of modes.
const lasting Profile = "lasting"

// harm is the worst that a fault may do. A profile draws those that its own checks allow.
type harm int

const (
	harmless   harm = iota // no fault
	delays                 // no row is lost by it
	interrupts             // it may cause a failover
	damages                // it replaces data, or falsifies answers
)

// sharedFault is a fault that all profiles draw, now and then and in a hold.
type sharedFault struct {
	harm   harm
	inject func(w *World, n *node, d time.Duration) // d is how long it lasts outside of a hold
}

// conditions are faults that last.
var conditions = []sharedFault{
	{interrupts, (*World).cutStore},
	{interrupts, (*World).cutStoreForTwo},
	{interrupts, (*World).cutAll},
	{delays, (*World).prefer},
	{delays, (*World).rejectAgentLogins},
	{delays, (*World).slowTasks},
	{delays, serverFault("checkpoints hang",
		func(f *pgmodel.Faults) *bool { return &f.HungCheckpoint })},
	{interrupts, serverFault("has a backend that ignores a fast shutdown",
		func(f *pgmodel.Faults) *bool { return &f.StuckBackend })},
	{interrupts, serverFault("restore_command hangs",
		func(f *pgmodel.Faults) *bool { return &f.HungArchive })},
	{interrupts, serverFault("disk is full", func(f *pgmodel.Faults) *bool { return &f.DiskFull })},
	{interrupts, serverFault("refuses new sessions",
		func(f *pgmodel.Faults) *bool { return &f.RefusesSessions })},
	{damages, (*World).archiveForeignTimeline},
}

// incidents are faults that happen at one moment, although a host may stay down afterwards.
var incidents = []sharedFault{
	{interrupts, (*World).crashServer},
	{interrupts, func(w *World, _ *node, d time.Duration) { w.crashServer(w.randNode(), d) }},
	{interrupts, (*World).replaceAgent},
	{interrupts, whileOneLags((*World).loseHost)},
	{interrupts, whileOneLags((*World).cutPower)},
	{delays, func(w *World, _ *node, _ time.Duration) { w.requestHandover(w.randNode()) }},
	{interrupts, (*World).requestStalledHandover},
	{delays, (*World).stopAgentsTogether},
	{damages, whileOneLags((*World).restoreBackup)},
	{damages, (*World).rollBackLeader},
	{damages, whileOneLags((*World).reuseAddress)},
}

// harmAllowed is the worst fault that the run may draw.
func (w *World) harmAllowed() harm {
	switch w.opts.Profile {
	case Founding, Elections, Stale, Cached, Backends, restarted: // they play one sequence, or time it
		return harmless
	case Planned, Mixed:
		return delays
	case Namesakes, switching:
		return interrupts
	}
	return damages
}

func (w *World) drawsAny() bool { return w.harmAllowed() > harmless }

func (w *World) randNode() *node { return w.nodes[w.rng.IntN(len(w.nodes))] }

// drawFault injects one of the faults that the profile allows.
func (w *World) drawFault(from []sharedFault) {
	allowed := slices.DeleteFunc(slices.Clone(from), func(f sharedFault) bool { return f.harm > w.harmAllowed() })
	if len(allowed) == 0 || !w.isEstablished || slices.ContainsFunc(w.nodes, (*node).isExemptFromFaults) {
		return
	}
	n := w.leaderOr(w.randNode())
	n.lastFaultAt = w.clock.Now
	allowed[w.rng.IntN(len(allowed))].inject(w, n, w.randDuration(time.Second, 90*time.Second))
}

// serverFault makes a fault that sets a flag of a server. Half of the time it hits all servers but
// one, as they share their causes.
func serverFault(text string, flag func(*pgmodel.Faults) *bool) func(*World, *node, time.Duration) {
	return func(w *World, n *node, d time.Duration) {
		for _, x := range w.thisOrMost(n) {
			w.setServerFlag(x, flag(&x.server.Faults), text, d)
		}
	}
}

func (w *World) setServerFlag(n *node, flag *bool, text string, d time.Duration) {
	w.logf("%s %s for %s", n.name, text, d)
	*flag, n.lastFaultAt = true, w.clock.Now
	w.endFaultAfter(d, func() { *flag, n.lastFaultAt = false, w.clock.Now })
}

// whileOneLags makes a fault that mostly comes when a standby has received nothing for a second. In
// quorum mode it then lacks commits.
func whileOneLags(inject func(*World, *node, time.Duration)) func(*World, *node, time.Duration) {
	return func(w *World, n *node, d time.Duration) {
		lag := w.randDuration(500*time.Millisecond, 1500*time.Millisecond)
		w.randNode().slowUntil = w.clock.Now.Add(lag + time.Millisecond)
		w.clock.After(lag, func() {
			if w.healedAt.IsZero() && !slices.ContainsFunc(w.nodes, (*node).isExemptFromFaults) {
				n.lastFaultAt = w.clock.Now
				inject(w, n, d)
			}
		})
	}
}

// thisOrMost returns n, or else all nodes but a random one.
func (w *World) thisOrMost(n *node) []*node {
	if w.rng.IntN(2) == 0 {
		return []*node{n}
	}
	spared := w.randNode()
	return slices.DeleteFunc(slices.Clone(w.nodes), func(x *node) bool { return x == spared })
}

// cutStoreForTwo cuts a site off from the store. Its members still answer the others.
func (w *World) cutStoreForTwo(n *node, d time.Duration) {
	w.cutStore(n, d)
	other := w.randNode()
	other.lastFaultAt = w.clock.Now
	w.cutStore(other, d)
}

// prefer gives each member a random failover_priority.
func (w *World) prefer(*node, time.Duration) {
	for _, n := range w.nodes {
		w.priorityFault(n)
	}
}

// slowTasks lets the starts, stops, promotions, clones and rewinds of n take up to three minutes.
func (w *World) slowTasks(n *node, d time.Duration) {
	slow := w.randDuration(30*time.Second, 3*time.Minute)
	w.logf("%s is slow by %s for %s", n.name, slow, d)
	n.server.Faults.Slow = slow
	w.endFaultAfter(d, n.endSlowTasks)
}

// endSlowTasks lets the next tasks of n take their usual time.
func (n *node) endSlowTasks() {
	n.slowWorkEndsAt = n.slowWorkUntil()
	f := &n.server.Faults
	f.Slow, f.BeforeStop, f.LastCheckpoint, f.LatePromote = 0, 0, 0, 0
}

// slowWorkUntil is when all slow work that n has begun so far will be over.
func (n *node) slowWorkUntil() time.Time {
	f := &n.server.Faults
	if slow := f.Slow + max(f.BeforeStop+f.LastCheckpoint, f.LatePromote); slow > 0 {
		return laterOf(n.slowWorkEndsAt, n.w.clock.Now.Add(slow))
	}
	return n.slowWorkEndsAt
}

func (w *World) crashServer(n *node, _ time.Duration) {
	w.logf("%s postmaster killed", n.name)
	n.lastFaultAt = w.clock.Now
	n.crash()
}

// replaceAgent kills an agent, and starts the next one soon, also in a hold.
func (w *World) replaceAgent(n *node, _ time.Duration) {
	if n.agent != nil {
		n.killAgent()
		w.clock.After(w.randDuration(100*time.Millisecond, 3*time.Second), n.startAgentIfDown)
	}
}

func (w *World) loseHost(n *node, d time.Duration) {
	n.killHost()
	w.restartAgent(n, d)
}

// cutPower ends all hosts at once. Each comes back by itself, also in a hold.
func (w *World) cutPower(_ *node, d time.Duration) {
	w.logf("all hosts lose power")
	w.markAllFaulted()
	for _, n := range w.nodes {
		n.killHost()
		w.clock.After(w.randDuration(time.Second, d), n.startAgentIfDown)
	}
}

// requestStalledHandover requests a hand-over from a primary whose checkpoint or stop hangs.
func (w *World) requestStalledHandover(_ *node, d time.Duration) {
	l := w.writableNode()
	if l == nil {
		return
	}
	stall, what := &l.server.Faults.HungCheckpoint, "checkpoints hang"
	if w.rng.IntN(2) == 0 {
		stall, what = &l.server.Faults.StuckBackend, "has a backend that ignores a fast shutdown"
	}
	w.setServerFlag(l, stall, what, d)
	w.requestHandover(w.randNode())
}

// stopAgentsTogether shuts down the agents of a site, within a moment.
func (w *World) stopAgentsTogether(n *node, _ time.Duration) {
	other := w.randNode()
	other.lastFaultAt = w.clock.Now
	w.stopAgent(n)
	w.clock.After(w.randDuration(0, 20*time.Millisecond), func() { w.stopAgent(other) })
}

// reuseAddress loses a host, and gives its address to another member, or to another cluster's
// primary. The host has a new address when it is back.
func (w *World) reuseAddress(n *node, d time.Duration) {
	w.loseHost(n, d)
	if n.addressHeir = w.randNode(); n.addressHeir == n {
		n.addressHeir = otherCluster
	}
	w.logf("%s answers at the address of %s", n.addressHeir.name, n.name)
}
