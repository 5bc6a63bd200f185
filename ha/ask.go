package ha

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Status is the last published snapshot. It is never nil and never changes.
func (n *Node) Status() *Status { return n.status.Load() }

// Now is the node's clock. It is never before the node's last event.
func (n *Node) Now() time.Time { return n.clock.now(n.cfg.Clock.Now()) }

// Explain says why the node does what it does.
func (n *Node) Explain() Explanation { return *n.explain.Load() }

// Glance asks for a fresh observation of the server, and waits for nothing.
func (n *Node) Glance() {
	select {
	case n.events <- Commanded{Command: Look{}}:
	default: // there is enough to do that looks are taken anyway
	}
}

// Reload makes s the settings, after the local file was read again. A node that has ended ignores
// it.
func (n *Node) Reload(s Settings) {
	select {
	case n.events <- SettingsChanged{Settings: s}:
	case <-n.ended:
	}
}

// Submit hands c to the node and waits for its answer, until ctx ends. It returns ErrStopped from a
// node that has ended. A node whose Run was not called yet answers later.
func (n *Node) Submit(ctx context.Context, c Command) (Answer, error) {
	ch := make(chan Answer, 1)
	n.commands.Lock()
	n.commands.next++
	id := n.commands.next
	n.commands.waiting[id] = ch
	n.commands.Unlock()
	select {
	case n.events <- Commanded{ID: id, Command: c}:
	case <-n.ended:
		return n.unanswered(id, ch, ErrStopped)
	case <-ctx.Done():
		return n.unanswered(id, ch, context.Cause(ctx))
	}
	select {
	case a := <-ch:
		return a, nil
	case <-n.ended:
		return n.unanswered(id, ch, ErrStopped)
	case <-ctx.Done():
		a, err := n.unanswered(id, ch, context.Cause(ctx))
		select {
		case n.events <- CommandDropped{ID: id}:
		default: // the queue is full: abandoned finds it
		}
		return a, err
	}
}

// unanswered gives a command up, unless its answer has come in the same moment.
func (n *Node) unanswered(id uint64, ch <-chan Answer, err error) (Answer, error) {
	n.forget(id)
	select {
	case a := <-ch:
		return a, nil
	default:
		return Answer{}, err
	}
}

// abandoned finds a command in the view that nobody waits for any more: its CommandDropped found no
// room in the queue.
func (n *Node) abandoned() (id uint64, found bool) {
	pending := n.machine.view.Commands
	if len(pending) == 0 {
		return 0, false
	}
	n.commands.Lock()
	defer n.commands.Unlock()
	for _, c := range pending {
		if n.commands.waiting[c.ID] == nil {
			return c.ID, true
		}
	}
	return 0, false
}

func (n *Node) forget(id uint64) {
	n.commands.Lock()
	delete(n.commands.waiting, id)
	n.commands.Unlock()
}

func (n *Node) reply(now time.Time, r Reply) {
	n.commands.Lock()
	ch := n.commands.waiting[r.Command]
	delete(n.commands.waiting, r.Command)
	n.commands.Unlock()
	if ch == nil {
		return
	}
	l := &n.machine.view.Local
	a := Answer{Observed: l.Obs, ObservedAt: l.Sent, Refused: r.Refused, Off: r.Off}
	if r.Promise != nil {
		a.Promise = r.Promise.Until.Sub(now)
	}
	ch <- a
}

// Wait returns the first published status for which ok is true. If the node has stopped, it returns
// the last status, with ErrStopped unless ok accepts it. When ctx ends, it returns the current
// status and the context's cause.
func (n *Node) Wait(ctx context.Context, ok func(*Status) bool) (*Status, error) {
	for {
		changed := *n.changed.Load()
		if s := n.Status(); ok(s) {
			return s, nil
		}
		select {
		case <-changed:
		case <-n.ended:
			if s := n.Status(); !ok(s) {
				return s, ErrStopped
			}
		case <-ctx.Done():
			return n.Status(), context.Cause(ctx)
		}
	}
}

// publish makes the view visible, and tells the hooks what has changed.
func (n *Node) publish(now, next time.Time) {
	v := &n.machine.view
	s := statusAt(v, now, next, n.machine)
	n.status.Store(s)
	n.roles.add(s)
	n.absent.note(&v.Store, v.Self.Name)
	why := explanation(now, v, n.machine, s)
	why.Absent = n.absent.list(&v.Local)
	n.explain.Store(why)
	c := make(chan struct{})
	close(*n.changed.Swap(&c))
	if n.cfg.Hooks == nil {
		return
	}
	var notes []Notification
	notes, n.known = n.known.next(v)
	for _, note := range notes {
		n.cfg.Hooks.Notify(note)
	}
}

// statusAt is the view for others.
func statusAt(v *state.View, now, next time.Time, m *Machine) *Status {
	s := &Status{
		Name: v.Self.Name, Scope: v.Self.Scope, StartID: v.Self.StartID, At: now,
		State: rules.State(v), Role: rules.Role(v), Observed: v.Local.Obs, ObservedAt: v.Local.Sent,
		Cluster: v.Store.Cluster, ClusterAt: v.Store.At, StoreSeen: v.Store.Answered, StoreProblem: v.Store.Problem,
		Accepting: rules.Accepting(v), Settings: v.Settings, Fence: describeFence(v), Watchdog: rules.DescribeWatchdog(now, v), NoWatchdog: rules.StandsAside(now, v), Reason: m.last.Reason,
		Ails: rules.Ails(v), EarlyCommits: rules.EarlyCommitters(v), Notices: rules.Notices(now, v), NextLoop: next, ShuttingDown: !v.Shutdown.IsZero(), Named: v.NameChecked(), Member: rules.Member(v),
	}
	if v.Leads() {
		s.Authority = v.Lease.Auth
	}
	if rules.LeadsPaused(v) {
		s.Authority = Authority{Sent: now, TTL: v.Settings.TTL, ByPause: true}
	}
	if !s.Leads(now) {
		s.GaveUp = v.GaveUp
	}
	s.FailsafeUntil, s.Delayed = rules.FailsafeUntil(v), rules.Delayed(v)
	if l := v.LastResult(postgres.TaskClone); l != nil && l.Fault != nil {
		s.CloneFailures, s.CloneProblem = v.Local.CloneFailures, l.Fault.Text
	}
	if v.Task != nil {
		s.Task, s.Progress = string(v.Task.Task.Kind), v.Task.Text
	}
	s.Busy, s.ScheduledRestart = busy(v), v.Scheduled
	s.RuleCounts = maps.Clone(m.counts)
	s.FenceFired, s.Demotions, s.Overruns = v.Fence.Fired, v.Demotions, m.overruns
	return s
}

// busy lists the actions under way.
func busy(v *state.View) []string {
	var names []string
	for _, f := range v.Lanes {
		if f.ID != 0 {
			names = append(names, f.Name)
		}
	}
	lanes := len(names)
	for name, p := range v.Peers {
		if p.Asking != 0 {
			names = append(names, PollPeer{Member: dcs.Member{Name: name}}.Name())
		}
	}
	slices.Sort(names[lanes:])
	return names
}

func describeFence(v *state.View) string {
	switch {
	case !v.Fence.Unguarded.IsZero():
		return v.Self.Fence + ": the server has had no guard since " + v.Fence.Unguarded.Format(time.RFC3339Nano)
	case v.Fence.Lost != "":
		return "lost: " + v.Fence.Lost
	case v.Fence.Armed && v.Self.Fence != (Unfenced{}).Describe():
		return v.Self.Fence + ", armed until " + v.Fence.Order.Kill.Format(time.RFC3339Nano)
	}
	return v.Self.Fence
}

func explanation(now time.Time, v *state.View, m *Machine, s *Status) *Explanation {
	e := &Explanation{Name: v.Self.Name, At: now, Role: s.Role, Rule: m.last.Reason.Rule, Sentence: m.last.Reason.Text,
		Passed: m.Decision().Trace, Duty: rules.Duty(v).String(), Barred: rules.SelfBarred(now, v), Fence: s.Fence, Watchdog: s.Watchdog, Notices: s.Notices, Events: m.history}
	if !m.last.Until.IsZero() {
		e.Until = &m.last.Until
	}
	return e
}

var _ Asker = (*Node)(nil)

// Ask submits a command to a node and waits for the reply, which has only the fields that this
// command fills.
func Ask[R any](ctx context.Context, node Asker, c CommandFor[R]) (R, error) {
	a, err := node.Submit(ctx, c)
	return state.ReplyTo(c, a), err
}
