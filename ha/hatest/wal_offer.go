package hatest

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// offerWAL sends a standby's agent the command to fetch our WAL, and polls it when it has replied.
func (w *World) offerWAL(a *agent, r ha.Request, x ha.OfferWAL) {
	name, isOver := x.Member.Name, false
	a.walOffers++
	end := func(then func()) {
		if !isOver {
			isOver = true
			a.walOffers--
			then()
		}
	}
	poll := func() { end(func() { w.pollPeer(a, r, x.Member, 0) }) }
	timeOut := func() {
		a.deliver(ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: ha.PeerAnswer{Name: name, Problem: "timeout"}})
	}
	if !r.Deadline.IsZero() {
		w.clock.At(r.Deadline, func() { end(timeOut) })
	}
	w.disturbFetch(a.n, w.node(hostOf(x.Member)))
	w.clock.After(w.randDuration(300*time.Microsecond, 5*time.Millisecond), func() {
		to := w.nodeAt(hostOf(x.Member))
		switch {
		case to == nil || to.agent == nil || to.memberName != name || to.isPatroni:
			poll()
		case a.n.Reaches(to.name):
			to.agent.submit(ha.FetchWAL{Leader: a.n.memberName, End: x.End}, func(ha.Reply) { poll() })
		}
	})
}

// disturbFetch fails every other fetch of WAL, or hits one of its sides at any step.
func (w *World) disturbFetch(leader, standby *node) {
	if w.opts.Profile != fetching || standby == nil || w.rng.IntN(2) == 0 {
		return
	}
	if w.rng.IntN(2) == 0 {
		leader.agent.failsToSendWAL = w.faultsActive
		return
	}
	n, d := []*node{leader, standby}[w.rng.IntN(2)], w.randDuration(time.Second, 30*time.Second)
	w.clock.After(w.randDuration(0, 100*time.Millisecond), func() {
		if !w.faultsActive || w.hold.isOn || n.isExemptFromFaults() {
			return
		}
		n.lastFaultAt = w.clock.Now
		w.logf("%s is hit during a fetch of WAL", n.name)
		switch w.rng.IntN(5) {
		case 0:
			n.killHost()
			w.restartAgent(n, d)
		case 1:
			w.loseAgent(n, d)
		case 2:
			w.pauseAgent(n, d)
		case 3:
			standby.lastFaultAt = w.clock.Now
			standby.crash()
		case 4:
			w.cutAll(n, d)
		}
	})
}

// submit hands a command to the agent, and its reply to answer.
func (a *agent) submit(c ha.Command, answer func(ha.Reply)) {
	f := &a.n.w.failsafe
	f.lastCommandID++
	if a.replyHandlers == nil {
		a.replyHandlers = map[uint64]func(ha.Reply){}
	}
	a.replyHandlers[f.lastCommandID] = answer
	a.deliver(ha.Commanded{ID: f.lastCommandID, Command: c})
}

// Download asks the leader's agent for the WAL that it has offered ([pgmodel.WALSource]).
func (c taskCaller) Download() (*pgmodel.Server, error) {
	w := c.a.n.w
	from := w.nodeAt(c.a.walSource)
	switch {
	case from == nil || from.agent == nil || !c.a.n.Reaches(from.name) || w.clock.Now.Before(from.pausedUntil):
		return nil, errors.New("the leader's agent does not respond")
	case from.agent.walOffers == 0:
		return nil, errors.New("no WAL is offered for this token")
	case from.agent.failsToSendWAL:
		from.agent.failsToSendWAL = false
		return nil, errors.New("the leader's agent cannot read its WAL")
	case w.opts.defect != sendsUnflushedWAL:
		from.server.FlushWAL()
	}
	return from.server, nil
}

// terminateHost sends SIGTERM to the agent of n and to all processes of its server.
func (w *World) terminateHost(n *node) {
	if n.agent != nil {
		w.logf("%s server gets SIGTERM", n.name)
		n.manuallyStoppedPID = n.server.PID()
		n.server.Terminate()
		w.stopAgent(n)
	}
}
