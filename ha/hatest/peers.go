package hatest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// pollPeer requests the status of another node's agent, at the address in its member key.
func (w *World) pollPeer(a *agent, r ha.Request, m dcs.Member, lsn postgres.LSN) {
	name, host := m.Name, hostOf(m)
	latency := w.randDuration(300*time.Microsecond, 5*time.Millisecond)
	lost := w.isLossy && w.rng.IntN(40) == 0
	last := a.polls[name]
	last.isOpen = true
	a.polls[name] = last
	var log []pgmodel.Record
	var keptPause bool
	reply := func(answer ha.PeerAnswer) {
		p := poll{at: w.clock.Now, log: log, wasPaused: slices.Contains(w.settings().PausedMembers, name)}
		p.keptPause = keptPause
		if answer.Scope == "sim" && answer.SelfName == name { // else the member itself has not answered
			p.answer = answer
		}
		a.polls[name] = p
		a.deliver(ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: answer, LSN: lsn})
	}
	var request func()
	request = func() {
		to := w.nodeAt(host)
		if to == otherCluster {
			reply(otherClusterReply(name))
			return
		}
		if to == nil || to.agent == nil {
			reply(ha.PeerAnswer{Name: name, Problem: "connection refused"})
			return
		}
		if lost || a.n.cut[to.name] || to.cut[a.n.name] || w.clock.Now.Before(to.pausedUntil) {
			w.clock.At(r.Deadline, func() { reply(ha.PeerAnswer{Name: name, Problem: "timeout"}) })
			return
		}
		answer := to.statusReply()
		answer.Name, log = name, to.server.Log()
		keptPause = to.agent.machine.View().Settings.Paused && !w.storeLostAt.IsZero()
		// To reply, the peer observed its server, and so learns that it can connect again.
		if to.agent.machine.View().Local.Obs.SQL == nil && answer.Position.LSN != 0 {
			to.agent.deliver(ha.Commanded{Command: ha.Look{}})
		}
		if lsn != 0 && !to.isPatroni && answer.Position.LSN < lsn && w.clock.Now.Before(r.Sent.Add(time.Second)) {
			w.clock.After(5*time.Millisecond, request)
			return
		}
		w.clock.After(latency, func() { reply(answer) })
	}
	w.clock.After(latency, request)
}

// otherCluster stands for the primary of another cluster, at an address that was a member's.
var otherCluster = &node{name: "another cluster"}

func otherClusterReply(asked string) ha.PeerAnswer {
	return ha.PeerAnswer{
		Name: asked, Scope: "other", SelfName: asked, StartID: "other-1", SystemID: "7100000000000000001",
		Reachable: true, Role: dcs.RolePrimary, State: dcs.StateRunning, Writable: true, Leads: true,
		Position: postgres.Position{Timeline: 1, LSN: 0x3000000},
	}
}

// nodeAt is the node that answers at the address of a host, or nil.
func (w *World) nodeAt(host string) *node {
	n := w.node(host)
	if n != nil && n.addressHeir != nil {
		return n.addressHeir
	}
	return n
}

// hostOf is the host of a member's address.
func hostOf(m dcs.Member) string {
	host, _, _ := strings.Cut(strings.TrimPrefix(m.Data.APIURL, "http://"), ":")
	return host
}

// statusReply is what GET /patroni would return.
func (n *node) statusReply() (p ha.PeerAnswer) {
	o := n.withSlowRead(n.withSlowLogin(n.server.Observe()))
	if seen := &n.agent.machine.View().Local.Obs; o.Unopened != nil && seen.Unopened != nil && seen.SQL != nil {
		o.SQL = o.Unopened // its agent lets these facts count
	}
	defer n.addPositionQuality(&p, o)
	p = ha.PeerAnswer{
		Name:      n.memberName,
		Scope:     "sim",
		SelfName:  n.memberName,
		Reachable: true,
		StartID:   fmt.Sprintf("%s-%d", n.name, n.agent.id),
		Role:      dcs.RoleReplica,
		State:     dcs.StateRunning,
	}
	v := n.agent.machine.View()
	unfit := rules.Unfitness(n.agent.now(), (*state.View)(v))
	p.Tags, p.WatchdogFailed = v.Settings.Tags, unfit.StandsAside()
	if !n.isPatroni {
		p.UnfitReasons = unfit
	}
	p.Leaving, p.NoStore = !n.isPatroni && !v.Shutdown.IsZero(), !n.isPatroni && v.Store.Problem != ""
	p.Leads = (v.Lease.State == ha.LeaseHeld || v.Lease.State == ha.LeasePromised) && v.Lease.Auth.Holds(n.agent.now())
	p.Unswept = !n.isPatroni && v.Local.Unswept
	p.FailsafeActive = p.Leads && v.Lease.Auth.ByFailsafe || n.agent.now().Before(v.Failsafe.Promise.Until)
	for _, a := range o.Ails {
		if a.Kind.Disk() {
			p.Unfit = a.Cause
		}
	}
	if o.Control != nil {
		p.SystemID = o.Control.SystemID
	}
	switch {
	case o.SQL == nil:
		p.State = stateWithoutSQL(v, &o)
		if v.Local.WasPrimary && v.Lease.State == ha.LeaseHeld && !v.Local.Crashed.IsZero() {
			p.Role = dcs.RolePrimary // it has crashed, and may start again in place
		}
		if o.Refused && rules.Role((*state.View)(v)) == dcs.RolePrimary { // the poll goes by the role
			p.Role, p.Writable = dcs.RolePrimary, true
		}
		return p
	case o.Closed:
		p.InRecovery = true
		return p
	}
	p.InRecovery, p.Position, p.Replayed = o.SQL.InRecovery, o.SQL.Position(), o.SQL.Replayed
	p.Writable, p.NotStreaming = !o.SQL.InRecovery, o.SQL.InRecovery && o.SQL.Receiver == nil
	if p.Writable {
		p.Role = dcs.RolePrimary
	}
	return p
}

// stateWithoutSQL is what a member says of a server that answers no query.
func stateWithoutSQL(v *ha.View, o *postgres.Observation) dcs.State {
	switch {
	case o.Refused:
		return dcs.StateRunning
	case o.DataDir == postgres.DataDirUnfinished:
		return dcs.StateCreating
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop:
		return dcs.StateStopping
	case o.Postmaster != nil && o.Accepting != postgres.AcceptingStarting &&
		rules.PolledState((*state.View)(v)) == dcs.StateRunning:
		return "unknown"
	case o.Postmaster != nil, v.Task != nil && v.Task.Task.Kind == postgres.TaskStart:
		return dcs.StateStarting
	case v.Local.StartFailures > 0:
		return dcs.StateStartFailed
	case !v.Local.Crashed.IsZero():
		return dcs.StateCrashed
	}
	return dcs.StateStopped
}

// addPositionQuality adds to a reply how reliable its position is. Patroni does not report that.
func (n *node) addPositionQuality(p *ha.PeerAnswer, o postgres.Observation) {
	if n.isPatroni {
		p.Unverified = p.NotStreaming && (o.SQL.Received == 0 || o.SQL.Received == o.SQL.Replayed)
		return
	}
	wal := restapi.WALStateOf(o)
	p.LowerBound, p.NoData = wal == restapi.WALLowerBound, wal == restapi.WALNone
	if n.agent.machine.View().Internal.Data.Withheld && n.w.opts.defect != reportsMarkedPosition {
		p.Position, p.LowerBound, p.NoData, p.Replaced = postgres.Position{}, false, true, true
	}
	p.DiskProbeAge = o.DiskProbeAge
	p.LoginAge, p.Awaits = o.LoginAge, (*state.View)(n.agent.machine.View()).AwaitedMember(n.agent.now())
	if !p.Leads {
		v := n.agent.machine.View()
		p.GaveUp, p.GaveUpKind = v.GaveUp, v.Internal.GaveUpKind
	}
}
