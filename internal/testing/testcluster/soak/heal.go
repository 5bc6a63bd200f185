//go:build linux

package soak

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor"
)

func (c *cluster) findLeader(ctx context.Context) error {
	return c.awaiting("a primary", c.checkLeader)(ctx)
}

func (c *cluster) checkLeader(ctx context.Context) error {
	leader, err := c.CurrentLeader(ctx)
	if err == nil {
		c.Turn.Leader = leader
	}
	return err
}

// caughtUp returns a check that all members stream, and have replayed what the primary had at the
// first call. Unlike awaitStreaming, it follows a change of the leader.
func (c *cluster) caughtUp() step {
	var marked *member
	return sequence(c.checkLeader, func(ctx context.Context) (err error) {
		if leader := c.Turn.Leader; leader != marked {
			if c.Turn.TargetLSN, err = leader.QueryValue(ctx, "select pg_current_wal_flush_lsn()::text"); err != nil {
				return err
			}
			marked = leader
		}
		for _, m := range c.Others(marked) {
			err = errors.Join(err, m.CheckStreaming(ctx))
		}
		return err
	})
}

// remedyDelay is how long the operator lets the agents try by themselves.
const remedyDelay = 20 * time.Second

// catchUp waits for all members to stream, and clones one again if a finding asks for that.
func (c *cluster) catchUp(ctx context.Context) error {
	caughtUp, looked := c.caughtUp(), time.Now()
	return c.awaiting("all members to stream", func(ctx context.Context) error {
		err := caughtUp(ctx)
		if err != nil && time.Since(looked) > remedyDelay {
			if c.round.isDisturbed { // on standbys, they keep the later locks of a crashed primary alive
				c.logf("committing the prepared transactions: %v", c.commitPrepared(ctx))
			}
			d, errDoctor := c.Turn.Leader.Diagnose(ctx)
			c.logf("doctor: %v", errors.Join(errDoctor, c.warningsOf(d)))
			c.followRemedies(ctx, slices.DeleteFunc(d.Findings, func(f finding.Finding) bool {
				return !strings.Contains(f.Remedy, "tanistctl reinit")
			}))
			looked = time.Now()
		}
		return err
	})(ctx)
}

// heal waits until the cluster is whole, and serves all clients.
func (c *cluster) heal(ctx context.Context) error {
	return runSteps(ctx, c.awaitApplications, c.awaiting("the load to end", c.tidyAfterLoad),
		c.awaitDoctor, c.catchUp, c.awaiting("a synchronous standby", c.checkSynchronousStandby))
}

func (c *cluster) checkSynchronousStandby(ctx context.Context) error {
	if !c.Synchronous {
		return nil
	}
	isListed := func(m *member) bool { return m.RespondsOK(ctx, "/sync") || m.RespondsOK(ctx, "/quorum") }
	if !slices.ContainsFunc(c.Members, isListed) {
		return errors.New("nobody answers /sync or /quorum with 200")
	}
	return nil
}

// awaitDoctor begins to count after the first remedies, which may include a backup and a restore.
func (c *cluster) awaitDoctor(ctx context.Context) error {
	if c.consultDoctor(ctx) == nil {
		return nil
	}
	return c.awaiting("doctor to warn of nothing", c.consultDoctor)(ctx)
}

func (c *cluster) consultDoctor(ctx context.Context) error {
	d, err := c.Turn.Leader.Diagnose(ctx)
	c.followRemedies(ctx, d.Findings)
	if slices.ContainsFunc(d.Checks, func(k doctor.Check) bool { return strings.Contains(k.Detail, "pg_switch_wal") }) {
		err = errors.Join(err, c.Primary().Execute(ctx, "select pg_switch_wal()"))
	}
	return errors.Join(err, c.warningsOf(d))
}

// askDoctor asks again if a check could not run. A timeout would release doctor from its promise.
func (c *cluster) askDoctor(ctx context.Context) (d doctor.Diagnosis, err error) {
	isUnknown := func(k doctor.Check) bool { return k.Outcome == doctor.Unknown }
	for range 4 {
		if d, err = c.Turn.Leader.Diagnose(ctx); err != nil || !slices.ContainsFunc(d.Checks, isUnknown) {
			break
		}
	}
	return d, err
}

// warningsOf describes the findings above info, and the checks that could not run. On an
// overloaded machine, it leaves out what only says that something was slow.
func (c *cluster) warningsOf(d doctor.Diagnosis) error {
	isOverloaded := loadPerCPU() >= overload
	if isOverloaded {
		c.round.count("doctor under overload")
		d.Checks = nil
	}
	d.Findings = slices.DeleteFunc(slices.Clone(d.Findings), func(f finding.Finding) bool {
		isSlowness := f.Kind == finding.StoreSlow || f.Kind == finding.PeerAPIFails
		return f.Severity == finding.Info || isOverloaded && isSlowness
	})
	return c.Undeserved(d)
}

// doubtsOf returns nil if doctor promises that commits return after a failover. A cluster in strict
// mode may count as healed although they would wait, but that warning is no promise.
func (c *cluster) doubtsOf(d doctor.Diagnosis) error {
	for _, f := range d.Findings {
		if f.Kind == finding.CommitsWouldWait {
			return errors.New(f.Message)
		}
	}
	return c.warningsOf(d)
}
