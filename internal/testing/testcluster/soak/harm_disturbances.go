//go:build linux

package soak

import (
	"context"
	"errors"
	"strconv"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// disturbance is what goes wrong during the work. It tells the judge what it takes away itself.
type disturbance struct {
	name   string
	run    func(*scene, context.Context) error
	outage func(*cluster) time.Duration // the longest that it may cause
}

const (
	// absence outlasts the ttl, and the 10 s after which the agent may terminate a command.
	absence = 20 * time.Second
	// slowAnswer is below the retry_timeout of a generated file.
	slowAnswer = 2500 * time.Millisecond
	// hiccup is the outage that a busy machine causes where the guarantees promise none.
	hiccup = 5 * time.Second
	// standbyChange is the "few seconds" in which another standby becomes synchronous.
	standbyChange = 5 * time.Second
)

var (
	standbyAway = disturbance{"standby-away", (*scene).cutStandbyOff, func(c *cluster) time.Duration {
		if c.Synchronous {
			return hiccup + standbyChange + slowAnswer
		}
		return hiccup
	}}
	// lastStandbyAway makes commits wait, with their locks. The limit is for the standby's start.
	lastStandbyAway = disturbance{"last-standby-away", (*scene).rebootLastStandby, func(c *cluster) time.Duration {
		return hiccup + c.ttl
	}}
)

// cutStandbyOff leaves its agent and its server running.
func (s *scene) cutStandbyOff(ctx context.Context) error {
	s.judge.excuseProxiedSessions(s.leaving)
	return s.withSlowAnswers(ctx, func(ctx context.Context) error {
		s.logf("%s is cut off", s.leaving.Name)
		return errors.Join(fault.HostCut.During(ctx, s.leaving.Node, fault.Wait(absence)), s.catchUp(ctx))
	})
}

// rebootLastStandby first excludes the other standby, which keeps its vote in the DCS.
func (s *scene) rebootLastStandby(ctx context.Context) error {
	reboot := func(ctx context.Context) error {
		defer s.excuseSince(s.Ledger.Since())
		s.logf("%s is shut down", s.leaving.Name)
		return fault.ShutDown.During(ctx, s.leaving.Node, fault.Wait(absence),
			func(ctx context.Context, _ *testcluster.Node) error {
				_, err := s.awaitServiceOrWait(ctx, true)
				return err
			})
	}
	s.judge.excuseHost(s.leaving)
	return s.withNoSync(ctx, s.staying, func(ctx context.Context) error { return s.withSlowAnswers(ctx, reboot) })
}

// withNoSync runs do while m may not be a synchronous standby. The leader may read that tag only in
// its next loop.
func (c *cluster) withNoSync(ctx context.Context, m *member, do step) error {
	return runSteps(ctx, c.reconfigure(m, "tags.nosync", true), c.letPass(c.ttl/3), do, c.catchUp,
		c.reconfigure(m, "tags.nosync", false))
}

// reconfigure changes a key of the member's file. nil removes it.
func (c *cluster) reconfigure(m *member, path string, value any) step {
	return sequence(editFile(m, func() error { m.Set(path, value); return nil }), c.tanistctl("reload", "--force"))
}

// withSlowAnswers delays an answer to the primary's agent now and then, while do runs.
func (s *scene) withSlowAnswers(ctx context.Context, do step) error {
	delayed := 0
	stop := inBackground(ctx, func(ctx context.Context) {
		for ctx.Err() == nil {
			if err := s.delayAnswer(ctx); err != nil {
				s.logf("no answer is delayed: %v", err) // as while a catalog is locked
			} else {
				delayed++
				s.round.count("slow answer")
			}
			_ = harness.Sleep(ctx, 2*slowAnswer) // the loop looks at ctx
		}
	})
	err := do(ctx)
	if stop(); err == nil && delayed == 0 && s.judge.longestLockout() < slowAnswer {
		return errors.New("no answer to the agent was slow")
	}
	return err
}

// delayAnswer freezes the backend that answers the agent's regular query.
func (s *scene) delayAnswer(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, slowAnswer)
	defer cancel()
	text, err := s.primary.QueryValue(asking, "select pid from pg_stat_activity where query = 'EXECUTE tanist_facts'")
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(text)
	ofServer := procs.InDir(s.primary.DataDir)
	if err != nil || procs.Signal([]int{pid}, ofServer, syscall.SIGSTOP) == 0 {
		return errors.New("the agent has no session")
	}
	defer procs.Signal([]int{pid}, ofServer, syscall.SIGCONT)
	return harness.Sleep(ctx, slowAnswer)
}
