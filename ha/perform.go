package ha

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/postgres"
)

// StoreLane carries out the actions of LaneStore, one at a time.
type StoreLane struct {
	Store Store
	Parse Parse
	// Raw is the dynamic configuration that the present settings were made of.
	Raw []byte

	name, apiURL string // of this node
}

// Do carries out r and returns the event that ends it.
func (l *StoreLane) Do(ctx context.Context, r Request) Event {
	switch a := r.Action.(type) {
	case LoadCluster:
		return l.load(ctx, r)
	case KeepSession:
		alive, err := l.Store.KeepAlive(ctx, a.Request)
		return SessionKept{ID: r.ID, Sent: r.Sent, Alive: alive, Fault: faultOf(err)}
	case AcquireKey:
		held, err := l.Store.Acquire(ctx, a.Request)
		return Acquired{ID: r.ID, Sent: r.Sent, Held: held, Fault: faultOf(err)}
	case RenewKey:
		held, err := l.Store.Renew(ctx, a.Request)
		return Renewed{ID: r.ID, Sent: r.Sent, Held: held, Fault: faultOf(err)}
	case ReleaseKey:
		return Released{ID: r.ID, Fault: faultOf(l.Store.Release(ctx, a.Request))}
	case ClaimInitialize:
		i, err := l.Store.Initialize(ctx)
		return Claimed{ID: r.ID, Initialize: i, Fault: faultOf(err)}
	}
	return Wrote{ID: r.ID, What: r.Action.Name(), Fault: faultOf(l.write(ctx, r.Action))}
}

func (l *StoreLane) write(ctx context.Context, a Action) error {
	switch a := a.(type) {
	case Publish:
		return l.Store.PutMember(ctx, a.Member)
	case WriteInitialize:
		return l.Store.SetInitialize(ctx, a.Prev, a.SystemID)
	case DropInitialize:
		return l.Store.CancelInitialize(ctx, a.Mine)
	case WriteConfig:
		return l.Store.PutConfig(ctx, a.Prev, a.Raw)
	case ClearFailover:
		return l.Store.ClearFailover(ctx, a.Version)
	case WriteEvent:
		if s, ok := wrapper.As[EventStore](l.Store); ok {
			return s.AddEvent(ctx, a.Leader, a.Known, a.Event)
		}
		return nil // events are optional
	case WriteSync:
		if s, ok := wrapper.As[SyncStore](l.Store); ok {
			return s.PutSync(ctx, a.Leader, a.Prev, a.Sync)
		}
		return errors.New("write /sync: this store client does not implement ha.SyncStore")
	case ExpireKey:
		return l.expire(ctx, a.Request)
	case WriteHistory:
		return l.Store.PutHistory(ctx, a.Leader, a.History)
	}
	panic("not a store action: " + a.Name())
}

// expire deletes the keys of a leader whose lease has expired. All standbys ask for that at once.
// So a conflict is no failure, which would delay the next write of the one that is elected.
func (l *StoreLane) expire(ctx context.Context, r dcs.Expire) error {
	s, ok := wrapper.As[leaderExpirer](l.Store)
	if !ok {
		return errors.New("delete the expired leader key: this store client lacks the method ExpireLeader")
	}
	if err := s.ExpireLeader(ctx, r); !errors.Is(err, dcs.ErrConflict) {
		return err
	}
	return nil
}

// load reads the cluster, and parses its dynamic configuration if that has changed. What cannot be
// parsed leaves the settings as they are, and the event says so.
func (l *StoreLane) load(ctx context.Context, r Request) Event {
	c, err := l.Store.Load(dcs.ForNode(ctx))
	c.Members = withOwnScheme(c.Members, l.name, l.apiURL)
	e := Loaded{ID: r.ID, Sent: r.Sent, Cluster: c, Fault: faultOf(err)}
	if err != nil || c.Config == nil || bytes.Equal(c.Config.Raw, l.Raw) {
		return e
	}
	s, err := l.Parse(c.Config.Raw)
	if err == nil {
		e.Settings = &s
	} else {
		e.Refused = err.Error()
	}
	l.Raw = c.Config.Raw
	return e
}

// perform carries out a request on the node's ports and returns the event that ends it; nil for
// those that end at once.
func (n *Node) perform(ctx context.Context, r Request) Event {
	switch a := r.Action.(type) {
	case Observe:
		o := n.cfg.Postgres.Observe(ctx)
		return Observed{ID: r.ID, Sent: r.Sent.Add(-o.Older), Observation: o}
	case Configure:
		reloaded, err := configure(ctx, n.cfg.Postgres, a.Settings)
		return Configured{ID: r.ID, Reloaded: reloaded, Fault: faultOf(err)}
	case EnsureSlots:
		return SlotsEnsured{ID: r.ID, Fault: faultOf(ensureSlots(ctx, n.cfg.Postgres, a))}
	case RunTask:
		return n.runTask(ctx, r, a)
	case PollPeer:
		return PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: n.poll(ctx, a)}
	case PromptPeer:
		return PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: n.prompt(ctx, a)}
	case OfferWAL:
		return PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: n.offerWAL(ctx, a)}
	case AwaitPeer:
		answer, err := n.cfg.Peers.Await(ctx, a.Member, a.LSN)
		if err != nil {
			answer = PeerAnswer{Problem: err.Error()}
		}
		answer.Name = a.Member.Name
		return PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: answer, LSN: a.LSN}
	case AskFailsafe:
		return FailsafeAnswered{ID: r.ID, Sent: r.Sent, Answers: n.cfg.Peers.Failsafe(ctx, a.Members, a.Ask)}
	case ArmFence:
		err := n.cfg.Fence.Arm(ctx, a.Order)
		return FenceArmed{ID: r.ID, Order: a.Order, Fence: n.cfg.Fence.Describe(), Fault: fenceFaultOf(err)}
	case CheckWatchdog:
		return WatchdogChecked{ID: r.ID, Fault: faultOf(n.cfg.Watchdog.Check(ctx))}
	case ArmWatchdog:
		state, err := n.cfg.Watchdog.Arm(ctx, a.Order)
		return WatchdogArmed{ID: r.ID, Order: a.Order, State: state, Fault: faultOf(err)}
	case DisarmWatchdog:
		state, err := n.cfg.Watchdog.Disarm(ctx)
		return WatchdogDisarmed{ID: r.ID, State: state, Fault: faultOf(err)}
	case DisarmFence:
		return FenceDisarmed{ID: r.ID, Fault: faultOf(n.cfg.Fence.Disarm(ctx, a.Running))}
	}
	return n.store.Do(ctx, r)
}

// runTask carries out a task. A checkpoint ends only with the warming that runs beside it.
func (n *Node) runTask(ctx context.Context, r Request, a RunTask) TaskDone {
	if a.Task.Kind == postgres.TaskFetchWAL {
		return TaskDone{ID: r.ID, Fault: faultOf(n.fetchWAL(ctx, a))}
	}
	var warming sync.WaitGroup
	defer warming.Wait()
	if a.Warm != nil {
		warming.Go(func() { n.warm(ctx, r.ID, a) })
	}
	task := a.Task
	task.Asked = r.Sent
	out, err := n.cfg.Postgres.Run(ctx, task, func(p postgres.Phase) { n.reportPhase(ctx, r.ID, p) })
	return TaskDone{ID: r.ID, Outcome: out, Fault: faultOf(err)}
}

// reportPhase passes on a milestone of a task. At a drain it holds the task until the rules end it.
func (n *Node) reportPhase(ctx context.Context, task uint64, p postgres.Phase) {
	n.send(n.events, TaskPhase{ID: task, Phase: p})
	if p.Name == postgres.PhaseDrain {
		n.routers.awaitDrain(ctx, task)
	}
}

// configure hands settings to the server, and reports whether that was reloaded, if it can tell.
func configure(ctx context.Context, server Postgres, s postgres.Settings) (reloaded bool, err error) {
	if r, ok := wrapper.As[Reconfigurer](server); ok {
		return r.Reconfigure(ctx, s)
	}
	return false, server.Configure(ctx, s)
}

func ensureSlots(ctx context.Context, p Postgres, a EnsureSlots) error {
	if k, ok := wrapper.As[SlotKeeper](p); ok {
		return k.KeepSlots(ctx, postgres.SlotOrder{
			Drop: a.Drop, Members: a.Want, Named: a.Named, Advance: a.Advance, Free: a.Free, Adopt: a.Adopt,
		})
	}
	want := append(slices.Clone(a.Want), a.Leave...)
	for _, n := range a.Named {
		if n.Physical() {
			want = append(want, n.Name)
		}
	}
	return p.EnsureSlots(ctx, want)
}

func (n *Node) prompt(ctx context.Context, a PromptPeer) PeerAnswer {
	p, ok := wrapper.As[Prompter](n.cfg.Peers)
	if !ok {
		return n.poll(ctx, PollPeer(a))
	}
	answer := p.Prompt(ctx, a.Member)
	answer.Name = a.Member.Name
	return answer
}

// faultOf classifies err by the errors of package dcs. A context that ended leaves the outcome
// unknown.
func faultOf(err error) *Fault {
	if err == nil {
		return nil
	}
	f := &Fault{Kind: FaultOther, Text: err.Error()}
	switch {
	case errors.Is(err, postgres.ErrRefused):
		f.Kind = FaultRefused
	case errors.Is(err, postgres.ErrWALGone):
		f.Kind = FaultWALGone
	case errors.Is(err, dcs.ErrSessionLost):
		f.Kind = FaultSessionLost
	case errors.Is(err, dcs.ErrConflict):
		f.Kind = FaultConflict
	case errors.Is(err, dcs.ErrUnknown), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		f.Kind = FaultUnknown
	case errors.Is(err, dcs.ErrUnavailable):
		f.Kind = FaultUnavailable
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		f.Kind = FaultOutOfFiles
	}
	return f
}

// fenceFaultOf is faultOf for an order to the fence. A guard's refusal has a hint if the host is at
// fault. Without one, the order came too late: the server had exited, or a guard had fired.
func fenceFaultOf(err error) *Fault {
	f := faultOf(err)
	if refusal, ok := errors.AsType[hinted.Error](err); ok && refusal.Hint() == "" {
		f.Kind = state.FaultOutdated
	}
	return f
}
