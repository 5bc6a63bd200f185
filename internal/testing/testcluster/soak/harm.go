//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// In these rounds a DBA or an application does ordinary work while something small goes wrong.
// The other judges ask whether the cluster survives. This one asks whether tanist has left alone
// what was none of its business: see harm_judge.go.

// harmCells are named harm/WORK/DISTURBANCE/MODE.
func harmCells() (cells []cell) {
	add := func(w work, d disturbance, mode string, surroundings ...string) {
		play := func(c *cluster, ctx context.Context) error {
			c.limitOutage(d.outage(c) + w.outage(c))
			return c.workDespite(ctx, w, d)
		}
		cells = append(cells, quietCell(path.Join("harm", w.name, d.name, mode), play, surroundings...))
	}
	for _, w := range everydayWork() {
		add(w, standbyAway, "async")
		add(w, standbyAway, "strict", strictMode)
		add(w, lastStandbyAway, "strict", strictMode)
	}
	add(largeRecord, primaryLost, "async")
	add(largeRecord, primaryLost, "strict", strictMode)
	return append(cells, quietCell("harm/new-table/server-crashes/async", (*cluster).crashOverNewTable))
}

// quietCell has no chores, because their locks and their WAL would change what it plays.
func quietCell(name string, play action, surroundings ...string) cell {
	x := newCell(name, play, surroundings...)
	for _, ch := range chores {
		x.withoutChores = append(x.withoutChores, ch.name)
	}
	return x
}

// calmMinute restarts no agent. It leaves out the chores that end a session on purpose, that can
// leave a lock behind, or that drop a table under a dump.
var calmMinute = operation("calm", "a DBA works, and a standby comes and goes", 1, (*cluster).workForAMinute).
	needing(nil, "killed backend", preparedChore, "DDL")

func (c *cluster) workForAMinute(ctx context.Context) error {
	w := pick(c.random, everydayWork())
	c.round.count("work " + w.name)
	return errors.Join(c.workDespite(ctx, w, standbyAway), c.monitor(ctx),
		harness.Sleep(ctx, time.Minute-time.Since(c.round.began)))
}

// scene is what the work, the disturbance and the judge of one round share.
type scene struct {
	*cluster
	judge *harmJudge
	// The synchronous standby, if there is one, is the one that leaves.
	primary, leaving, staying *member
	// The work closes isUnderWay when the disturbance may begin, and goes on until isOver.
	isUnderWay, isOver chan struct{}
}

// workDespite records harm in the round. Its error says that the scene could not be played.
func (c *cluster) workDespite(ctx context.Context, w work, d disturbance) (err error) {
	if err := runSteps(ctx, c.catchUp, c.sql(workSchema...), c.catchUp); err != nil {
		return err
	}
	s := &scene{cluster: c, primary: c.Turn.Leader, leaving: c.Candidate(ctx)}
	s.staying = c.thirdMember(s.leaving)
	s.isUnderWay, s.isOver, s.judge = make(chan struct{}), make(chan struct{}), &harmJudge{c: c}
	c.logf("work %s, disturbance %s; %s leads, and %s stays", w.name, d.name, s.primary.Name, s.staying.Name)
	defer s.judge.close()
	if err := s.judge.begin(ctx); err != nil {
		return fmt.Errorf("begin to watch for harm: %w", err)
	}
	interrupted, err := s.play(ctx, w, d)
	if err == nil {
		err = runSteps(ctx, c.catchUp, c.awaitApplications)
	}
	if harm := errors.Join(interrupted, s.judge.verdict(ctx)); harm != nil {
		c.round.harm = fmt.Errorf("harm during %s: %w", w.name, harm)
	}
	c.round.count("check for harm")
	if err != nil {
		return err
	}
	return c.sql("drop schema dba cascade")(ctx)
}

// play returns why the work has failed, unless that is excused, and why the disturbance has.
func (s *scene) play(ctx context.Context, w work, d disturbance) (interrupted, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*s.Machine.Timeout)
	defer cancel()
	working, hasEnded := context.WithCancel(ctx)
	var worker sync.WaitGroup
	worker.Go(func() {
		defer hasEnded()
		interrupted = w.run(s, ctx)
		s.logf("the work has ended: %v", interrupted)
	})
	select {
	case <-s.isUnderWay:
		err = d.run(s, ctx)
	case <-working.Done():
		err = errors.New("the work has ended before the disturbance")
	}
	close(s.isOver)
	worker.Wait()
	if w.locksCatalogs && s.judge.excusesTermination(interrupted) {
		s.round.count("termination of work that had blocked the cluster")
		return nil, err
	}
	return interrupted, err
}
