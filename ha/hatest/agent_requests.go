package hatest

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
)

// unstartedRequest is a request that an agent had decided on when it was frozen.
type unstartedRequest struct {
	ha.Request
	decidedAt time.Time
}

// resumeRequests starts those requests. A node does that before it takes its next event, so that no
// later action overtakes them, as the cancellation of a task would.
func (a *agent) resumeRequests() {
	requests := a.unstarted
	a.unstarted = nil
	for _, r := range requests {
		if !r.Deadline.IsZero() {
			r.Deadline = r.Deadline.Add(a.n.w.clock.Now.Sub(r.decidedAt)) // the timer starts with the action
		}
		if a.alive() {
			a.startRequest(r.Request)
		}
	}
}

// startRequest carries out a request on the simulated world.
func (a *agent) startRequest(r ha.Request) {
	w := a.n.w
	if w.clock.Now.Before(a.n.pausedUntil) { // it was frozen between the decision and the action
		a.unstarted = append(a.unstarted, unstartedRequest{r, w.clock.Now})
		a.at(a.n.pausedUntil, a.resumeRequests)
		return
	}
	switch x := r.Action.(type) {
	case ha.Observe:
		w.clock.After(w.randDuration(200*time.Microsecond, 3*time.Millisecond), func() {
			a.deliver(ha.Observed{ID: r.ID, Sent: r.Sent, Observation: a.n.observe()})
		})
	case ha.Configure:
		a.configure(r, x)
	case ha.EnsureSlots:
		w.clock.After(time.Millisecond, func() { a.deliver(ha.SlotsEnsured{ID: r.ID}) })
	case ha.PollPeer:
		w.pollPeer(a, r, x.Member, 0)
	case ha.PromptPeer:
		w.pollPeer(a, r, x.Member, 0)
	case ha.AwaitPeer:
		w.pollPeer(a, r, x.Member, x.LSN)
	case ha.OfferWAL:
		w.offerWAL(a, r, x)
	case ha.ArmFence:
		a.fence.arm(r, x.Order)
	case ha.DisarmFence:
		a.fence.disarm(r)
	case ha.CheckWatchdog, ha.ArmWatchdog, ha.DisarmWatchdog:
		a.n.watchdog.handle(a, r)
	case ha.KillServer:
		w.checkKill(a)
		w.clock.After(time.Millisecond, a.n.server.Kill)
	case ha.CancelTask:
		if a.taskID == x.Task {
			a.job.Cancel()
		}
	case ha.EndDrain:
		a.endDrain(x)
	case ha.GiveUpRequest:
		if a.hungRequest.id == x.Request {
			a.hungRequest.end()
		}
	case ha.RunTask:
		if x.Source != nil {
			a.walSource = hostOf(*x.Source)
		}
		a.runTask(r, x.Task)
		a.warm(r, x)
	case ha.Quit:
		a.quit(x)
	case ha.Reply:
		a.dispatchReply(x)
	case ha.AskFailsafe:
		w.sendFailsafeRound(a, r, x)
	default:
		w.storeRequest(a, r)
	}
}

// configure passes settings to the server. It fails while the disk is full.
func (a *agent) configure(r ha.Request, x ha.Configure) {
	done := ha.Configured{ID: r.ID}
	switch {
	case a.n.configureFailures > 0:
		a.n.configureFailures--
		done.Fault = &ha.Fault{Kind: ha.FaultOther, Text: "no space left on device"}
	case !x.Settings.KeepSyncNames:
		names := x.Settings.Parameters["synchronous_standby_names"]
		if adopted := names == a.n.server.SyncNames() && slices.Contains(a.n.manualSyncNames, names); !adopted {
			a.n.agentSyncNames = names
		}
		a.n.server.SetSyncNames(names)
	}
	a.n.w.clock.After(time.Millisecond, func() { a.deliver(done) })
}

// storeRequest sends one operation to the store: lost, late or served.
func (w *World) storeRequest(a *agent, r ha.Request) {
	fate, delay := w.drawRequestOutcome(a.n)
	there, back := delay+w.delayAcquire(a, r)+w.delayExpiry(r), w.replyDelay(r)
	isOnItsWay := true
	arrive := func() {
		if isOnItsWay {
			isOnItsWay = false
			w.answerRequest(a, r, fate, back)
		}
	}
	w.clock.After(there, arrive)
	// A cancellation may overtake the request or follow it. An agent that exits waits for neither,
	// so its request can still arrive after its end.
	a.hungRequest.id, a.hungRequest.end = r.ID, func() {
		if isOnItsWay && !a.isExiting {
			if fate == memory.Served {
				fate = []memory.Fate{memory.RequestLost, memory.ReplyLost}[w.rng.IntN(2)]
			}
			r.Deadline, back = w.clock.Now, 0
			w.clock.After(0, arrive)
		}
	}
}

// answerRequest lets the store treat a request as its fate says. The reply takes the time back.
func (w *World) answerRequest(a *agent, r ha.Request, fate memory.Fate, back time.Duration) {
	r = w.refreshPreconditions(r)
	once := func(r ha.Request) ha.Event {
		if fate == memory.Served && (a.n.storeCut || w.storeDown) {
			fate = memory.RequestLost
		}
		a.serveReader()
		first := true
		a.backend.Inject(func(op memory.Op) memory.Fate {
			if fate == memory.ReplyLost && !first && w.rng.IntN(2) == 0 {
				return memory.Served
			}
			first = false
			if fate == memory.Served && w.clock.Now.Before(a.n.deposedReplyUntil) {
				return w.applyRefusal(op, memory.Deposed)
			}
			return w.applyRefusal(op, fate)
		})
		ev := w.stripTanistFields(a, w.serveFromCache(a, w.serve(a, r)))
		a.noteRead(ev)
		w.noteHolder(a, r)
		w.checkRelease(a, ev)
		w.recordRelease(a, ev)
		w.checkSyncKeyRestored(a, ev)
		w.isolateAfterRelease(a.n, ev)
		w.store.Tick()
		w.scheduleExpiry()
		w.storeOps++
		return ev
	}
	answer := func(ev ha.Event) {
		at := w.clock.Now.Add(back)
		if fate != memory.Served && fate != memory.Refused && r.Deadline.After(at) {
			at = r.Deadline
			a.hungRequest.id, a.hungRequest.end = r.ID, func() { w.clock.After(0, func() { a.deliver(ev) }) }
		}
		w.clock.At(at, func() { a.deliver(ev) })
	}
	if w.needsSessionProof(r) {
		w.extendSession(a, r, once, answer)
		return
	}
	answer(once(r))
}

// serve is the store's side of a request.
func (w *World) serve(a *agent, r ha.Request) ha.Event {
	if x, ok := r.Action.(ha.ExpireKey); ok {
		return w.serveExpiry(a, r, x)
	}
	return a.lane.Do(context.Background(), r)
}

// noteRead records what the store has shown to an agent.
func (a *agent) noteRead(e ha.Event) {
	x, ok := e.(ha.Loaded)
	if !ok || x.Fault != nil {
		return
	}
	if a.firstReadAt.IsZero() {
		a.firstReadAt, a.shownMembers = a.n.w.clock.Now, map[string]bool{}
	}
	for _, m := range x.Cluster.Members {
		a.shownMembers[m.Name] = true
	}
	if a.readNewStoreAt.Before(a.n.w.storeLostAt) {
		a.readNewStoreAt = a.n.w.clock.Now
	}
	if x.Cluster.Leader != nil {
		a.readLeaderAt = a.n.w.clock.Now
	}
	if t := x.Cluster.Reserved.Timeline; t > a.readTimeline {
		a.readTimeline, a.readTimelineAt = t, a.n.w.clock.Now
	}
}

// noteHolder records who has the leader key after a request for it, whatever became of the reply.
func (w *World) noteHolder(a *agent, r ha.Request) {
	if _, ok := r.Action.(ha.AcquireKey); !ok {
		return
	}
	c, err := w.cluster()
	if err != nil || c.Leader == nil || c.Leader.Name != a.n.memberName {
		return
	}
	// The key may be that of another agent with this name. Its request has written the member key.
	if m := c.Member(c.Leader.Name); m != nil && hostOf(*m) == a.n.name && m.Meta.Session == c.Leader.Meta.Session {
		w.lastHolder, w.lastAcquireAt = a.n, w.clock.Now
	}
}
