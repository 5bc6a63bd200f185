//go:build linux

package soak

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// state is an awkward condition that a server can be in when an ordinary event comes.
type state struct {
	name  string
	place place
	hold  func(c *cluster, m *member) held
	expectation

	// noticedAfter is how long the manual gives the agents to notice the state. If it is zero, the
	// event comes after usualNotice, even on a store with longer loops.
	noticedAfter time.Duration
	// isBrief says that the event follows at once, and so doctor is asked before the state begins.
	isBrief bool
	// isIdle keeps the chores away, for a state that depends on where the WAL ends.
	isIdle       bool
	surroundings []string
}

// place is the role of the member that a state begins on.
type place int

const (
	onPrimary place = iota
	onStandby
)

// held is a state on one member.
type held struct {
	enter step // is repeated until it succeeds
	holds step // proves the state from PostgreSQL or the kernel
	leave step // is the repair. It is repeated too, and the event may have ended the state.

	beforePowerCut, afterEvent step // may be nil
}

// expectation is what the manual allows when events meet a state. Its zero value allows nothing.
// Write it down before the first run of a cell, and never from the cell's result.
type expectation struct {
	// lacksStandby lists the events after which a primary in strict mode has no standby that can
	// confirm its commits. There must be a primary all the same.
	lacksStandby []string
	// needsRepair lists the events after which commits may wait for an operator, in both modes.
	// The other two do so for one mode.
	needsRepair, strictNeedsRepair, asyncNeedsRepair []string
	// disablesEtcd says that an embedded etcd loses its majority with one more host.
	disablesEtcd bool
	// mayRefuse says that a switchover may fail.
	mayRefuse bool
	// isHidden says that doctor cannot know of the state, so its silence promises nothing.
	isHidden bool
	// delays are added to the limits of the events.
	delays map[string]time.Duration
	// strictLosesTTL lists the events after which, in strict mode, a candidate that cannot be
	// promoted may keep the leader key for a ttl.
	strictLosesTTL []string
}

func (x expectation) delayOf(event string, isStrict bool, ttl time.Duration) time.Duration {
	if isStrict && slices.Contains(x.strictLosesTTL, event) {
		return x.delays[event] + ttl
	}
	return x.delays[event]
}

// wait is what commits may wait for after an event.
type wait int

const (
	noWait wait = iota
	waitForStandby
	waitForRepair
)

func (x expectation) waitAfter(event string, isStrict, isEmbedded bool) wait {
	switch {
	case slices.Contains(x.needsRepair, event),
		isStrict && slices.Contains(x.strictNeedsRepair, event),
		!isStrict && slices.Contains(x.asyncNeedsRepair, event),
		x.disablesEtcd && isEmbedded && slices.Contains(lostHosts, event):
		return waitForRepair
	case isStrict && slices.Contains(x.lacksStandby, event):
		return waitForStandby
	}
	return noWait
}

func allStates() []state {
	return slices.Concat(frozenStates(), catalogStates(), recoveryStates(), findingStates(), diskStates())
}

// stateCells crosses each state with each event, in asynchronous and in strict mode.
func stateCells() (cells []cell) {
	for _, s := range allStates() {
		for _, e := range events() {
			play := func(c *cluster, ctx context.Context) error { return c.meet(ctx, s, e) }
			name := "state/" + s.name + "/" + e.name
			cells = append(cells, newCell(name+"/async", play, s.surroundings...),
				newCell(name+"/strict", play, append([]string{strictMode}, s.surroundings...)...))
			for i := len(cells) - 2; i < len(cells); i++ {
				cells[i].withoutChores = s.excludedChores()
			}
		}
	}
	return cells
}

// excludedChores always has CREATE DATABASE, which waits for each process of the server.
func (s state) excludedChores() []string {
	names := []string{databaseChore}
	if s.isIdle {
		for _, ch := range chores {
			names = append(names, ch.name)
		}
	}
	return names
}

// meet brings a member into the state, lets the event come, and then repairs both.
func (c *cluster) meet(ctx context.Context, s state, e event) error {
	m := c.chooseHolder(s, e)
	h := s.hold(c, m)
	prefer, undoPreference := c.preferForFailover(m, s.place == onStandby && e.name == lostPrimary)
	if err := prefer(ctx); err != nil {
		return err
	}
	isPromised, err := c.enterState(ctx, s, h)
	if err != nil {
		return err
	}
	expected := s.waitAfter(e.name, c.Synchronous, c.Has(embeddedEtcd))
	if isPromised = isPromised && e.name == lostPrimary; isPromised {
		c.round.count("check of doctor's promise")
		expected = noWait
	}
	c.round.isDisturbed = c.round.isDisturbed || e.losesPrimary || expected == waitForRepair
	c.AllowDiagnosis(finding.CrashLoop) // the cells of one cluster follow each other within minutes
	c.limitOutage(e.limit(c.ttl) + s.delayOf(e.name, c.Synchronous, c.ttl))
	began, isExcused := c.Ledger.Since(), false
	c.logf("EVENT %s, while %s is in the state %s", e.name, m.Name, s.name)
	err = e.build(c, m, s, h).During(ctx, m.Node, func(ctx context.Context, _ *testcluster.Node) (err error) {
		if err := runSteps(ctx, h.afterEvent, c.letPass(e.lasts(c.ttl))); err != nil {
			return err
		}
		isExcused, err = c.awaitExpected(ctx, expected)
		return err
	})
	if err != nil && isPromised {
		return fmt.Errorf("doctor warned of nothing before: %w", err)
	} else if err != nil {
		return err
	}
	c.logf("REPAIR")
	if err := c.awaiting("the repair", h.leave)(ctx); err != nil {
		return err
	}
	if isExcused {
		c.excuseSince(began)
	}
	return runSteps(ctx, c.catchUp, undoPreference, c.archiveAll)
}

// chooseHolder puts a standby's state where the event needs that standby most: on the successor,
// or on the one that has to replace a lost synchronous standby.
func (c *cluster) chooseHolder(s state, e event) *member {
	if s.place == onPrimary {
		return c.Turn.Leader
	}
	successor := c.successor()
	if e.name == lostStandby {
		return c.thirdMember(successor)
	}
	return successor
}

// thirdMember is neither the primary nor m.
func (c *cluster) thirdMember(m *member) *member {
	return c.Others(c.Turn.Leader)[1-slices.Index(c.Others(c.Turn.Leader), m)]
}

// preferForFailover keeps an asynchronous failover from avoiding the awkward standby by chance.
func (c *cluster) preferForFailover(m *member, isWanted bool) (prefer, undo step) {
	if !isWanted || c.Synchronous {
		return sequence(), sequence()
	}
	return c.setInFile(m, "tags.failover_priority", "2"), c.setInFile(m, "tags.failover_priority", "1")
}

// usualNotice is two of the agents' loops.
const usualNotice = 4 * time.Second

// replacementNotice is for a state that a standby finds by a probe. One loop begins the probe, the
// second publishes its result, and in the third the leader makes another standby synchronous. On
// Consul and ZooKeeper, noticeTime adds only two of their loops of 10 s.
const replacementNotice = 10*time.Second + usualNotice

// noticeTime adds the longer loops of Consul and ZooKeeper to a time that the manual names.
func (s state) noticeTime(ttl time.Duration) time.Duration {
	if s.noticedAfter == 0 {
		return usualNotice
	}
	return s.noticedAfter + ttl - generatedTTL
}

// enterState returns when the state is proven, and reports whether doctor has promised a failover.
func (c *cluster) enterState(ctx context.Context, s state, h held) (isPromised bool, err error) {
	ask := func(ctx context.Context) error {
		d, err := c.Turn.Leader.Diagnose(ctx)
		warnings := c.doubtsOf(d)
		c.logf("doctor says %s: %v", d.Status, warnings)
		isPromised = warnings == nil && !s.isHidden
		return err
	}
	enter := c.awaiting("the state "+s.name, sequence(h.enter, h.holds))
	if s.isBrief {
		return isPromised, runSteps(ctx, ask, enter)
	}
	if err := runSteps(ctx, enter, c.letPass(s.noticeTime(c.ttl)), ask); err != nil {
		return false, err
	}
	if err := h.holds(ctx); err != nil {
		return false, fmt.Errorf("the state has not lasted until the event: %w", err)
	}
	return isPromised, nil
}

// awaitExpected reports whether the time until the repair is no part of the outage.
func (c *cluster) awaitExpected(ctx context.Context, expected wait) (isExcused bool, err error) {
	isWaiting, err := c.awaitServiceOrWait(ctx, expected != noWait)
	if err == nil && isWaiting && expected == waitForStandby {
		ctx, cancel := context.WithTimeout(ctx, 2*c.round.limit.longest)
		defer cancel()
		err = c.findLeader(ctx)
	}
	return isWaiting || expected == waitForRepair, err
}

// letPass is for times that the manual names, during which nothing has to happen.
func (c *cluster) letPass(d time.Duration) step {
	return func(ctx context.Context) error { return harness.Sleep(ctx, d) }
}
