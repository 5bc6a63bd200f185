//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// callFault says which call goes wrong, counted over all hosts from 1, and how.
type callFault struct {
	kind   callKind
	number int
	how    string
}

// callFaultLength is beyond the ttl and the agents' waits of 10 s, and lets them report an outage.
const callFaultLength = 25 * time.Second

// run plays the operation until all members stream. f is nil in a clean run.
func (o callOperation) run(c *cluster, ctx context.Context, f *callFault) error {
	if f != nil {
		if err := c.makeCertain(ctx, f.kind); err != nil {
			return fmt.Errorf("prepare the call: %w", err)
		}
	}
	c.limitOutage(time.Duration(o.outageTTLs) * c.ttl)
	if err := c.shims().beginCount(); err != nil {
		return err
	}
	play := sequence(func(ctx context.Context) error { return o.play(c, ctx) }, c.catchUp)
	if f == nil {
		return play(ctx)
	}
	c.AllowDiagnosis(finding.CrashLoop)     // it stays for ten minutes
	c.AllowDiagnosis(finding.UpgradeFailed) // and this one for an hour
	return c.withCallFault(ctx, *f, f.kind.isAny(o.waitsFor...), play)
}

// makeCertain brings about the state without which an operation makes no call of that kind.
func (c *cluster) makeCertain(ctx context.Context, kind callKind) error {
	switch {
	case kind.isAny(segmentFetch+"-history", "pgbackrest-repo"): // timeline 1 has no history file
		if timeline, err := c.Timeline(ctx); err != nil || timeline > 1 {
			return err
		}
		return runSteps(ctx, c.switchToStandby, c.catchUp, c.archiveAll)
	case kind.isAny(settingQuery + "-archive_"): // the primary is about to be lost with unarchived WAL
		archiver := freezeIdle(c.Turn.Leader, "backend_type = 'archiver'")
		return runSteps(ctx, c.awaiting("the archiver to be frozen", archiver.enter),
			c.sql("select pg_logical_emit_message(false, 'unarchived', '')", "select pg_switch_wal()"), c.catchUp)
	}
	return nil
}

// withCallFault returns when play has ended, and the fault is repaired. mayWait says that the
// manual lets commits wait for as long as the fault lasts.
func (c *cluster) withCallFault(ctx context.Context, f callFault, mayWait bool, play step) error {
	if err := c.shims().arm(f); err != nil {
		return err
	}
	playing, endPlay := context.WithCancel(ctx)
	c.round.callRepaired = make(chan struct{})
	var errFault error
	go func() {
		defer close(c.round.callRepaired)
		if c.shims().awaitStrike(playing) {
			errFault = c.sufferCallFault(ctx, f, mayWait)
		} else {
			c.round.skipped = fmt.Sprintf("call %d of %s never came", f.number, f.kind)
		}
		errFault = errors.Join(errFault, c.shims().repair())
	}()
	err := play(ctx)
	endPlay()
	<-c.round.callRepaired
	_, log, errLog := c.shims().count()
	c.logf("the calls were:\n%s", log)
	return errors.Join(err, errFault, errLog)
}

// sufferCallFault returns when the fault may be repaired.
func (c *cluster) sufferCallFault(ctx context.Context, f callFault, mayWait bool) error {
	c.logf("FAULT call %d of %s %s", f.number, f.kind, f.how)
	if f.how == failsBefore || f.how == failsAfter {
		return nil
	}
	defer c.logf("REPAIRED")
	began := c.Ledger.Since()
	if err := harness.Sleep(ctx, callFaultLength); err != nil {
		return err
	}
	_, err := c.awaitServiceOrWait(ctx, mayWait)
	if mayWait {
		c.excuseSince(began)
	}
	return err
}

// awaitCallRepair reports whether a call has gone wrong on purpose, so that the operator may repeat
// a command. It then waits for the repair.
func (c *cluster) awaitCallRepair() bool {
	if c.round.callRepaired == nil || !c.shims().haveStruck() {
		return false
	}
	<-c.round.callRepaired
	return true
}
