package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// sourceHost is the address of the source's primary. It moves with a failover.
const sourceHost = "source"

// source is the cluster that a standby cluster copies: a primary and a standby, without agents.
type source struct {
	w                *World
	primary, standby *sourceServer
	isFollowed       bool // the simulated cluster is to follow it
	isChanging       bool // a restart, a failover or a promotion is under way

	leftAt time.Time // when the simulated cluster was last promoted
}

// sourceServer is a server of the source, with its machine ([pgmodel.Host]).
type sourceServer struct {
	w      *World
	name   string
	server *pgmodel.Server
}

// newSource bootstraps the source. It runs before the first agent starts.
func newSource(w *World) *source {
	s := &source{w: w, isFollowed: true}
	s.primary, s.standby = &sourceServer{w: w, name: sourceHost}, &sourceServer{w: w, name: "spare"}
	s.primary.server, s.standby.server = w.servers.Add(s.primary), w.servers.Add(s.standby)
	if w.opts.Seed%2 == 1 { // both sites were made from one template
		name := w.nodes[w.opts.Seed/2%uint64(len(w.nodes))].memberName
		s.primary.server.Faults.Namesake, s.standby.server.Faults.Namesake = name, name
	}
	s.makePrimary(s.primary, postgres.Task{Kind: postgres.TaskBootstrap}, postgres.Task{Kind: postgres.TaskOpen})
	for s.isChanging && w.clock.Step(epoch.Add(time.Minute)) {
	}
	return s
}

// makePrimary runs tasks that make x a primary, and then gives it a new standby.
func (s *source) makePrimary(x *sourceServer, tasks ...postgres.Task) {
	s.isChanging = true
	failed := func(err error) bool {
		if err != nil {
			s.w.violate("the simulator cannot run the source: %v", err)
		}
		return err != nil
	}
	x.run(tasks, func(err error) {
		if !failed(err) {
			s.w.logf("the source is a %s", x.server.Describe())
			s.standby.cloneFrom(sourceHost, func(err error) { s.isChanging = failed(err) })
		}
	})
}

// write lets a client commit a row. The standby is always one row behind.
func (s *source) write() {
	s.standby.server.Receive()
	s.primary.server.Receive() // it is a standby while the simulated cluster is demoted
	if w := s.w; s.primary.server.Writable() {
		w.rows[w.writeRow(s.primary.server, nil)-1].ackedAt = w.clock.Now
	}
	s.checkWhoConfirms()
}

// nameCheckState says whether a node can have compared its name with those of the source.
type nameCheckState struct {
	followsSilentSource bool      // see noteSilentSource
	nameCheckDueSince   time.Time // since when it leads, and streams under a name of the source
}

// checkWhoConfirms checks that no member streams under the name of the source's own synchronous
// standby. It would confirm commits that this standby lacks (safety 19.6).
func (s *source) checkWhoConfirms() {
	for _, n := range s.w.nodes {
		up, now := s.primary.server, s.w.clock.Now
		confirms := up.Writable() && n.server.StreamsFrom(up) && n.server.ApplicationName() == up.Faults.Namesake
		if !confirms || n.agent == nil || n.agent.machine.View().Lease.State != ha.LeaseHeld {
			n.nameCheckDueSince = now
		}
		since := laterOf(n.nameCheckDueSince, laterOf(n.pausedUntil, n.slowWorkUntil()))
		mayBeUnchecked := n.followsSilentSource && now.Sub(since) < 2*s.w.longestLoopWait+10*time.Second
		if confirms && !(mayBeUnchecked && s.w.exempt(exemptSilentSource)) {
			s.w.violate("%s confirms the source's commits in the name of that cluster's own member", n.name)
		}
	}
}

// noteSilentSource records whether a server is told to follow a source that could not be asked for
// its members, or that only a previous agent was about to ask.
func (a *agent) noteSilentSource(action ha.Action) {
	x, _ := action.(ha.RunTask)
	isFollowing := x.Task.Kind == postgres.TaskStart || x.Task.Kind == postgres.TaskFollow
	if isFollowing && x.Task.Upstream != nil && x.Task.Upstream.Host == sourceHost {
		v := (*state.View)(a.machine.View())
		check := v.LastResult(postgres.TaskCheckName)
		inheritsClone := v.Local.Obs.NeverConsistent && v.LastResult(postgres.TaskClone) == nil
		a.n.followsSilentSource = v.Rejoin.Lineage == nil && (v.Rejoin.Problem != "" || inheritsClone) ||
			check != nil && check.Fault != nil ||
			a.n.followsSilentSource && v.Local.Obs.NameTaken // the old name is in use until this ends
	}
}

// restart crashes the primary, and starts it later.
func (s *source) restart() {
	s.w.logf("the source crashes")
	s.isChanging = true
	s.primary.server.PowerOff()
	s.w.clock.After(s.w.randDuration(time.Second, 40*time.Second), func() {
		s.makePrimary(s.primary, postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	})
}

// cutOff cuts the link between a member and the source for a while.
func (s *source) cutOff(n *node) {
	d := s.w.randDuration(time.Second, 50*time.Second)
	s.w.logf("%s cut off from the source for %s", n.name, d)
	n.cut[sourceHost] = true
	s.w.endFaultAfter(d, func() { n.cut[sourceHost] = false })
}

// failOver promotes the standby. The simulated cluster may have a row that is lost by that.
func (s *source) failOver() {
	s.w.logf("the source fails over")
	s.primary.server.PowerOff()
	s.primary, s.standby = s.standby, s.primary
	s.primary.name, s.standby.name = s.standby.name, s.primary.name
	for _, n := range s.w.nodes {
		n.server.Receive() // its connection ends, as nobody has the address before the promotion
	}
	s.promote()
}

// promote makes the server at the source's address a primary. It takes the number after the last
// one that either cluster has written. It cannot see what the simulated cluster has reserved (C9).
func (s *source) promote() {
	last := s.primary.server.Position().Timeline
	for _, n := range s.w.nodes {
		last = max(last, n.server.Position().Timeline)
	}
	s.makePrimary(s.primary, postgres.Task{Kind: postgres.TaskPromote, Timeline: last + 1},
		postgres.Task{Kind: postgres.TaskCheckpoint})
}

// cloneFrom makes the server a new standby of another.
func (x *sourceServer) cloneFrom(host string, done func(error)) {
	x.server.PowerOff()
	up := &postgres.Upstream{Name: host, Host: host}
	x.run([]postgres.Task{{Kind: postgres.TaskWipe}, {Kind: postgres.TaskClone, Upstream: up},
		{Kind: postgres.TaskStart, Upstream: up}}, done)
}

// run carries out tasks in turn, up to the first that fails.
func (x *sourceServer) run(tasks []postgres.Task, done func(error)) {
	x.server.Run(sourceTaskCaller{x.w, func(err error) {
		if err != nil || len(tasks) == 1 {
			done(err)
			return
		}
		x.run(tasks[1:], done)
	}}, tasks[0])
}

func (x *sourceServer) Name() string                                 { return x.name }
func (x *sourceServer) Now() time.Time                               { return x.w.clock.Now }
func (x *sourceServer) Between(least, _ time.Duration) time.Duration { return least }
func (x *sourceServer) Later(d time.Duration, f func())              { x.w.clock.After(d, f) }
func (x *sourceServer) Frozen() bool                                 { return false }
func (x *sourceServer) Reaches(string) bool                          { return true }
func (x *sourceServer) Ended(int)                                    {}
func (x *sourceServer) Promoted()                                    {}

// sourceTaskCaller is a task on a server of the source ([pgmodel.Caller]).
type sourceTaskCaller struct {
	w    *World
	done func(error)
}

func (c sourceTaskCaller) At(t time.Time, f func())           { c.w.clock.At(t, f) }
func (c sourceTaskCaller) Guard(int) bool                     { return true }
func (c sourceTaskCaller) Reached(postgres.Phase)             {}
func (c sourceTaskCaller) Done(_ postgres.Outcome, err error) { c.done(err) }
