//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// stalledStop is how long a fast shutdown waits for a process, plus the time after which an
// immediate one kills it.
const stalledStop = 35 * time.Second

// frozenStates stop one process of a server each, as a hanging system call or a debugger does.
func frozenStates() []state {
	// A frozen process on the primary holds up its shutdown, which may then end like a crash.
	holdsUpStop := expectation{mayRefuse: true, delays: map[string]time.Duration{switchover: stalledStop}}
	frozen := func(name string, p place, backendType string, x expectation) state {
		return state{name: "frozen-" + name, place: p, expectation: x, hold: func(c *cluster, m *member) held {
			return freezeIdle(m, "backend_type = '"+backendType+"'")
		}}
	}
	return []state{
		frozen("checkpointer", onPrimary, "checkpointer", holdsUpStop),
		frozen("background-writer", onPrimary, "background writer", holdsUpStop),
		frozen("wal-writer", onPrimary, "walwriter", holdsUpStop),
		frozen("autovacuum-launcher", onPrimary, "autovacuum launcher", holdsUpStop),
		frozen("archiver", onPrimary, "archiver", holdsUpStop),
		{name: "frozen-backend", hold: freezeBackend, expectation: holdsUpStop},
		// /sync names a new standby only when each WAL sender uses the new list. PostgreSQL may
		// also keep preferring the frozen sender, depending on which one has connected first.
		{name: "frozen-wal-sender", place: onStandby, hold: freezeSenderOf, expectation: expectation{
			lacksStandby: []string{lostStandby}, strictNeedsRepair: []string{lostPrimary, switchover, agentRestart},
			mayRefuse: true, delays: holdsUpStop.delays,
		}},
		// The postmaster passes a reload on, so the primary cannot get another synchronous standby.
		{name: "frozen-postmaster", hold: freezePostmaster, expectation: expectation{
			strictNeedsRepair: []string{lostStandby}, mayRefuse: true,
			delays: map[string]time.Duration{switchover: stalledStop, agentRestart: stalledStop},
		}},
		// A promotion in strict mode needs a reload too, and no other standby may be in /sync.
		{name: "frozen-standby-postmaster", place: onStandby, hold: freezePostmaster, expectation: expectation{
			strictNeedsRepair: []string{lostPrimary}, mayRefuse: true,
			delays: map[string]time.Duration{lostPrimary: stalledStop, switchover: stalledStop},
		}},
		frozen("standby-checkpointer", onStandby, "checkpointer", expectation{}),
		frozen("wal-receiver", onStandby, "walreceiver", expectation{lacksStandby: lostHosts, mayRefuse: true}),
		// The standby still receives all WAL, and so it may be chosen. Its promotion then waits
		// for an operator (safety 15).
		frozen("startup", onStandby, "startup", expectation{
			needsRepair: []string{lostPrimary, switchover}, mayRefuse: true, isHidden: true,
		}),
	}
}

// frozenProcess is one process of a member's server.
type frozenProcess struct {
	m   *member
	pid int
}

func (p *frozenProcess) signal(sig syscall.Signal) int {
	return procs.Signal([]int{p.pid}, procs.InDir(p.m.DataDir), sig)
}

func (p *frozenProcess) freeze() error {
	if p.signal(syscall.SIGSTOP) == 0 {
		return fmt.Errorf("%s has no process %d", p.m.Name, p.pid)
	}
	return procs.AwaitStop(p.pid)
}

func (p *frozenProcess) isFrozen(context.Context) error {
	if s, err := procs.Stat(p.pid); err != nil || s.State != 'T' {
		return errors.Join(fmt.Errorf("process %d of %s is not frozen", p.pid, p.m.Name), err)
	}
	return nil
}

func (p *frozenProcess) thaw(context.Context) error {
	p.signal(syscall.SIGCONT) // the event may have ended it
	return nil
}

// freezeIdle freezes the process that the condition selects from pg_stat_activity, at a moment
// when it waits for work. With a lightweight lock in its hands it would stop the whole server.
func freezeIdle(m *member, condition string) held {
	p := &frozenProcess{m: m}
	enter := func(ctx context.Context) error {
		pid, err := m.QueryValue(ctx, "select pid from pg_stat_activity where %s", condition)
		if err != nil {
			return err
		}
		if p.pid, err = strconv.Atoi(pid); err != nil {
			return fmt.Errorf("%s has no process with %s", m.Name, condition)
		}
		ctx, cancel := context.WithTimeout(ctx, probeInterval)
		defer cancel()
		const isIdle = "select wait_event_type in ('Activity', 'Client') from pg_stat_activity where pid = %d"
		if err := errors.Join(p.freeze(), m.ExpectValue(ctx, "true", isIdle, p.pid)); err != nil {
			return errors.Join(err, p.thaw(ctx))
		}
		return nil
	}
	return held{enter: enter, holds: p.isFrozen, leave: p.thaw}
}

func freezeSenderOf(c *cluster, standby *member) held {
	return freezeIdle(c.Turn.Leader, "backend_type = 'walsender' and application_name = '"+standby.Name+"'")
}

func freezeBackend(c *cluster, m *member) held {
	session, process := c.inTransaction(m), freezeIdle(m, "application_name = '"+holderName+"'")
	return held{
		enter: sequence(session.enter, process.enter), holds: process.holds,
		leave: sequence(process.leave, session.leave),
	}
}

func freezePostmaster(_ *cluster, m *member) held {
	p := &frozenProcess{m: m}
	enter := func(context.Context) error {
		p.pid, _ = m.Postmaster() // freeze fails without one
		return p.freeze()
	}
	return held{enter: enter, holds: p.isFrozen, leave: p.thaw}
}
