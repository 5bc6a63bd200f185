//go:build linux

package soak

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// The names of the events.
const (
	lostPrimary  = "lost-primary"
	lostStandby  = "lost-standby"
	switchover   = "switchover"
	agentRestart = "agent-restart"
	blackout     = "blackout"
)

var lostHosts = []string{lostPrimary, lostStandby}

var becameFailover = regexp.MustCompile(`Switchover became a failover`)

// event is something ordinary that happens to a cluster while the member m is in a state.
type event struct {
	name  string
	build func(c *cluster, m *member, s state, h held) fault.Fault
	// limitTTLs and limitBesides make up the limit of the outage.
	limitTTLs    int
	limitBesides time.Duration
	// outlastsTTL says that some consequences come only when a lease has expired.
	outlastsTTL  bool
	losesPrimary bool
}

// events have the limits of the guarantees, with about ten seconds for a busy machine.
func events() []event {
	return []event{
		{name: lostPrimary, build: losePrimary, limitTTLs: 1, limitBesides: 15 * time.Second, losesPrimary: true},
		{name: lostStandby, build: loseStandby, limitBesides: 15 * time.Second, outlastsTTL: true},
		{name: switchover, build: switchOver, limitBesides: 15 * time.Second},
		{name: agentRestart, build: killAgent, limitBesides: 15 * time.Second, outlastsTTL: true},
		{name: blackout, build: cutAllHosts, limitTTLs: 2, limitBesides: 20 * time.Second, losesPrimary: true},
	}
}

func (e event) limit(ttl time.Duration) time.Duration {
	return time.Duration(e.limitTTLs)*ttl + e.limitBesides
}

func (e event) lasts(ttl time.Duration) time.Duration {
	if e.outlastsTTL {
		return ttl + usualNotice
	}
	return 0
}

func losePrimary(c *cluster, _ *member, _ state, _ held) fault.Fault {
	return onHosts(fault.PowerCut, []*member{c.Turn.Leader})
}

// loseStandby takes the synchronous one, unless that is in the state.
func loseStandby(c *cluster, m *member, _ state, _ held) fault.Fault {
	victim := c.successor()
	if victim == m && c.thirdMember(m).Running() {
		victim = c.thirdMember(m)
	}
	return onHosts(fault.PowerCut, []*member{victim})
}

// successor is the synchronous standby, or else any standby whose host runs.
func (c *cluster) successor() *member {
	standbys := running(c.Others(c.Turn.Leader))
	i := slices.IndexFunc(standbys, func(m *member) bool { return m.RespondsOK(context.Background(), "/sync") })
	return standbys[max(i, 0)]
}

// switchOver names the awkward standby as the candidate.
func switchOver(c *cluster, m *member, s state, _ held) fault.Fault {
	if m == c.Turn.Leader || !m.Running() {
		m = c.successor()
	}
	old := c.Turn.Leader
	command := c.command(old, c.Programs.Tanistctl(), "-c", old.ConfigFile,
		"switchover", "--candidate", m.Name, "--force")
	return fault.Fault{Begin: func(ctx context.Context, _ *testcluster.Node) error {
		err := command(ctx)
		for n := 0; err != nil && !s.mayRefuse && n < minRepetitions && busy.MatchString(err.Error()); n++ {
			err = command(ctx)
		}
		switch {
		case err == nil && !m.RespondsOK(ctx, "/primary"):
			return fmt.Errorf("the switchover has reported success, but %s is not the primary", m.Name)
		case err != nil && s.mayRefuse:
			c.round.count("switchover that failed")
			c.round.isDisturbed = c.round.isDisturbed || becameFailover.MatchString(err.Error())
			return nil
		}
		return err
	}}
}

// killAgent leaves the server running, so the agent that the service starts has to take it over.
// An orderly restart of the service stops the server, as a switchover does.
func killAgent(c *cluster, m *member, _ state, _ held) fault.Fault {
	if !m.Running() { // the state has replaced that primary
		m = c.Turn.Leader
	}
	return fault.Fault{Begin: fault.Do(func() error {
		if procs.Signal([]int{m.AgentPID()}, procs.Runs(m.Program()), syscall.SIGKILL) == 0 {
			return fmt.Errorf("the agent of %s does not run", m.Name)
		}
		return nil
	})}
}

// cutAllHosts boots the hosts again at once. The time in between is the harness's.
func cutAllHosts(c *cluster, _ *member, _ state, h held) fault.Fault {
	return fault.Fault{Begin: func(ctx context.Context, _ *testcluster.Node) error {
		c.round.stopsService.Store(true)
		defer c.excuseSince(c.Ledger.Since())
		if err := runSteps(ctx, h.beforePowerCut); err != nil {
			return err
		}
		return onHosts(fault.PowerCut, running(c.Members)).During(ctx, nil)
	}}
}
