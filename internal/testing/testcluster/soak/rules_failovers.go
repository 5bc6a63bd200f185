//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// Histories of rare rules that concern the primary, or the standby that its commits wait for.

// betweenRetransmissions is an absence that ends soon after one of TCP's retransmissions. Their
// intervals double from 200 ms, so the next one comes 12 s later.
const betweenRetransmissions = 14 * time.Second

func inScene(w work, d disturbance) history {
	return func(c *cluster, ctx context.Context, _ step) error { return c.workDespite(ctx, w, d) }
}

// hugeRecord crosses the end of a segment, so a standby must be restarted (safety 3.15).
var hugeRecord = work{entry: entry{name: "huge-record"}, run: func(s *scene, ctx context.Context) error {
	s.judge.excuseHost(s.leaving)
	s.judge.excuseHost(s.staying)
	return s.cutRecord(ctx, 17<<20)
}}

// lastStandby takes away the only standby that may be synchronous, so commits wait for it.
func lastStandby(f fault.Fault) history {
	return func(c *cluster, ctx context.Context, _ step) error {
		m := c.Candidate(ctx)
		other := c.thirdMember(m)
		return c.withNoSync(ctx, other, c.excusing(func(ctx context.Context) error {
			return f.During(ctx, m.Node, fault.Wait(betweenRetransmissions))
		}))
	}
}

// excusing leaves the time of the steps out of the outage.
func (c *cluster) excusing(steps ...step) step {
	return func(ctx context.Context) error {
		defer c.excuseSince(c.Ledger.Since())
		return runSteps(ctx, steps...)
	}
}

// withoutPrimary cuts its power, runs the steps, and boots it when the clients have another.
func (c *cluster) withoutPrimary(steps ...step) step {
	c.round.isDisturbed = true
	return during(fault.PowerCut, c.Turn.Leader, sequence(steps...), c.awaitApplications)
}

// holding runs the steps while a session on m has an open transaction.
func (c *cluster) holding(m *member, statements string, steps ...step) step {
	transaction := c.inTransaction(m, statements)
	return sequence(transaction.enter, sequence(steps...), transaction.leave)
}

// failOverAmidSavepoints restarts a standby during a transaction with more than 64 subtransactions.
// It then accepts no connections until it has replayed the end of that transaction.
func (c *cluster) failOverAmidSavepoints(ctx context.Context, fired step) error {
	m := c.leafStandby()
	isUnopened := c.awaiting(m.Name+" to refuse connections", func(ctx context.Context) error {
		if err := m.Execute(ctx, "select"); err == nil || !strings.Contains(err.Error(), "57P03") {
			return errors.Join(errors.New("it does not"), err)
		}
		return nil
	})
	return c.holding(c.Turn.Leader, strings.Repeat("savepoint s; insert into transfers default values;", 70),
		c.sql("checkpoint"), c.catchUp, executing(m, "checkpoint"), stopService(m), startService(m),
		c.AwaitEtcdMembers, isUnopened, c.withoutPrimary(fired))(ctx)
}

// failOverBehindReports lets a query on each standby hold up the replay, without a time limit.
func (c *cluster) failOverBehindReports(ctx context.Context, fired step) error {
	const delay, report = "max_standby_streaming_delay", "table documents"
	standbys := c.Others(c.Turn.Leader)
	haveReceived := c.awaiting("the standbys to wait for the reports", func(ctx context.Context) (err error) {
		for _, m := range standbys {
			const waits = "select wait_event_type from pg_stat_activity where backend_type = 'startup'"
			err = errors.Join(err, m.ExpectValue(ctx, "Lock", waits))
		}
		return err
	})
	return runSteps(ctx, c.editParameter(delay, "-1"), c.awaiting("the setting", c.checkParameter(delay, "-1")),
		c.holding(standbys[0], report, c.holding(standbys[1], report,
			c.sql("truncate documents"), haveReceived, c.withoutPrimary(fired))),
		c.catchUp, c.editParameter(delay, "null"))
}

// failOverToStarved raises max_connections on the primary while the other agents hang, so that the
// replay on their standbys is paused when the primary is lost.
func (c *cluster) failOverToStarved(ctx context.Context, fired step) error {
	old, standbys := c.Turn.Leader, c.Others(c.Turn.Leader)
	text, errQuery := old.QueryValue(ctx, "show max_connections")
	most, err := strconv.Atoi(text)
	if err := errors.Join(errQuery, err); err != nil {
		return err
	}
	onLeader := func(args ...string) step {
		return c.command(old, append([]string{c.Programs.Tanistctl(), "-c", old.ConfigFile}, args...)...)
	}
	arePaused := c.awaiting("the replay to pause", func(ctx context.Context) (err error) {
		for _, m := range standbys {
			err = errors.Join(err, m.ExpectValue(ctx, "paused", "select pg_get_wal_replay_pause_state()"))
		}
		return err
	})
	c.round.isDisturbed = true
	hang := onHosts(fault.AgentFrozen, standbys)
	thaw := func(ctx context.Context) error { return hang.End(ctx, nil) }
	return during(hang, old, onLeader("edit-config", "--force", "-p", fmt.Sprint("max_connections=", most+1)),
		onLeader("restart", c.Scope, old.Name, "--force"), arePaused,
		c.withoutPrimary(c.excusing(c.letPass(c.ttl)), thaw, fired))(ctx)
}

// hangInPromotion lets pre_promote freeze the postmaster of the candidate of a switchover.
func (c *cluster) hangInPromotion(ctx context.Context, fired step) error {
	m := c.Candidate(ctx)
	script, _, err := c.hook(m, `kill -STOP "$(head -n 1 `+m.DataDir+`/postmaster.pid)"`)
	if err != nil {
		return err
	}
	c.round.isDisturbed = true
	switchOver := func(ctx context.Context) error { // it may end with either leader
		c.logf("the switchover has ended: %v", c.ctlOnce("switchover", "--candidate", m.Name, "--force")(ctx))
		return nil
	}
	const key = "postgresql.pre_promote"
	return runSteps(ctx, c.reconfigure(m, key, script), switchOver, fired, c.catchUp, c.reconfigure(m, key, nil))
}

// bootStandbysFirst shuts the standbys down, which takes the majority from etcd. Then the primary
// loses power, and is the last to return.
func (c *cluster) bootStandbysFirst(ctx context.Context, fired step) error {
	old, standbys := c.Turn.Leader, c.Others(c.Turn.Leader)
	c.round.stopsService.Store(true)
	cutPower := func(ctx context.Context) error { return fault.PowerCut.Begin(ctx, old.Node) }
	return c.excusing(during(fault.ShutDown, standbys[0], during(fault.ShutDown, standbys[1], cutPower)), fired,
		just(old.Machine.Boot))(ctx)
}

// loseStandbyBeforeStop cuts the synchronous standby off while before_stop runs for a restart.
func (c *cluster) loseStandbyBeforeStop(ctx context.Context, fired step) error {
	old, m := c.Turn.Leader, c.Candidate(ctx)
	script, called, err := c.hook(old, "sleep 15")
	if err != nil {
		return err
	}
	restart := func(ctx context.Context) error {
		restarted := make(chan error, 1)
		go func() { _, err := old.RunCtl(ctx, "restart", c.Scope, old.Name, "--force"); restarted <- err }()
		err := runSteps(ctx, called, during(fault.HostCut, m, fired, c.awaitApplications))
		return errors.Join(err, <-restarted)
	}
	const key = "postgresql.before_stop"
	return runSteps(ctx, c.reconfigure(old, key, script), restart, c.catchUp, c.reconfigure(old, key, nil))
}

func (c *cluster) switchOverWithSlowArchive(ctx context.Context, fired step) error {
	return during(c.slowArchive(), c.Turn.Leader, c.switchToStandby, fired)(ctx)
}

// failOverToTypos loses the primary just after a typo has reached the files of both standbys.
// PostgreSQL then ignores each reload, so no member can be promoted until the typo is gone.
func (c *cluster) failOverToTypos(ctx context.Context, fired step) error {
	const typo = "work_mem = = 1\n"
	standbys := c.Others(c.Turn.Leader)
	edit := func(change func(string) string) step {
		return just(func() (err error) {
			for _, m := range standbys {
				path := m.DataDir + "/postgresql.auto.conf"
				text, errRead := os.ReadFile(path)
				err = errors.Join(err, errRead, os.WriteFile(path, []byte(change(string(text))), 0o600))
			}
			return err
		})
	}
	return runSteps(ctx, edit(func(text string) string { return text + typo }), c.withoutPrimary(
		c.excusing(fired, edit(func(text string) string { return strings.ReplaceAll(text, typo, "") }))))
}
