package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// A member key shows a pending restart only after the member has read the change, applied it, and
// observed its server. So a restart does not judge by the keys, but asks the members.

const (
	// pendingTimeout bounds one such question. A member gives up after six seconds, and says why.
	pendingTimeout = 8 * time.Second
	// applyMargin is how long a member may take to apply and publish a change that it has read.
	applyMargin = 5 * time.Second
	// askOnce is a limit within which no question is repeated.
	askOnce = time.Nanosecond
)

// pendingAnswer is what a member says about its pending restart.
type pendingAnswer struct {
	changes map[string]dcs.PendingChange
	problem error // why there may be other changes; nil if the member has confirmed them
}

// isUnable reports whether the member can never confirm: it runs Patroni or an earlier release.
func (a pendingAnswer) isUnable() bool { return errors.Is(a.problem, errors.ErrUnsupported) }

func (c *Cluster) askPendingOnce(ctx context.Context, m dcs.Member) pendingAnswer {
	ctx, cancel := context.WithTimeout(ctx, pendingTimeout)
	defer cancel()
	p, err := c.client.ForMember(m.Name).PendingRestart(ctx, m.Data.APIURL)
	if err == nil && !p.Confirmed {
		err = errors.New(p.Problem)
	}
	a := pendingAnswer{p.Changes, err}
	if a.isUnable() && m.Data.Tanist != "" {
		// An earlier release reads the store before it responds. Otherwise its watch does that.
		_, _ = c.client.Do(ctx, http.MethodGet, m.Data.APIURL, "/config", nil)
	}
	return a
}

// observeAgain makes the member's next answers describe its server as it is now: it observes the
// server before it reports a pending restart. If it cannot, its last observation has to do.
func (c *Cluster) observeAgain(ctx context.Context, m dcs.Member) { c.askPendingOnce(ctx, m) }

// askPending asks the members at the same time, each until it confirms or limit has passed.
func (c *Cluster) askPending(ctx context.Context, members []dcs.Member, limit time.Duration) map[string]pendingAnswer {
	var mu sync.Mutex
	var all sync.WaitGroup
	answers, end := map[string]pendingAnswer{}, time.Now().Add(limit)
	for _, m := range members {
		all.Go(func() {
			var a pendingAnswer
			_, _ = poll(ctx, storePollInterval, limit, func() (bool, error) { // a has the failure
				a = c.askPendingOnce(ctx, m)
				return a.problem == nil || a.isUnable() || time.Now().After(end), nil
			})
			mu.Lock()
			defer mu.Unlock()
			answers[m.Name] = a
		})
	}
	all.Wait()
	return answers
}

// latestPending returns the cluster's keys, with the pending restarts that the members have
// reported in place of the published ones. A member that is unable to report gets the whole limit
// to publish one.
func (c *Cluster) latestPending(
	ctx context.Context, members []dcs.Member, limit time.Duration,
) (dcs.Cluster, map[string]pendingAnswer, error) {
	began := time.Now()
	answers := c.askPending(ctx, members, limit)
	mayPublish := func(m dcs.Member) bool { return answers[m.Name].isUnable() && !m.Data.PendingRestart }
	keys, _, err := c.awaitKeys(ctx, max(limit-time.Since(began), askOnce), func(keys dcs.Cluster) bool {
		return !slices.ContainsFunc(keys.Members, mayPublish)
	})
	for i := range keys.Members {
		m := &keys.Members[i]
		if a, asked := answers[m.Name]; asked && (a.problem == nil || len(a.changes) > 0) {
			m.Data.PendingRestart, m.Data.PendingRestartReason = len(a.changes) > 0, a.changes
		}
	}
	return keys, answers, err
}

// planByLatestSettings brings the pending restarts in the plan's keys up to date, and applies the
// option Pending.
func (c *Cluster) planByLatestSettings(ctx context.Context, old restartPlan, o RestartOptions) (restartPlan, error) {
	asked, report := old.members, reporter(o.Progress)
	if leader := old.keys.Member(old.keys.LeaderName()); leader != nil && o.Rolling { // it decides the order
		_, others := splitLeader(old.keys, asked)
		asked = append(others, *leader)
	}
	limit := cmp.Or(o.ApplyTimeout, overview.InForce(old.keys).LoopWait+applyMargin)
	keys, answers, err := c.latestPending(ctx, asked, limit)
	if err != nil {
		return old, err
	}
	for _, m := range asked {
		if a := answers[m.Name]; a.problem != nil && !a.isUnable() {
			report.printf(Warning, m.Name, "member %s has not confirmed its latest settings: %v", m.Name, a.problem)
		}
	}
	plan := restartPlan{keys: keys, members: old.members}
	if o.Pending {
		plan.keepPending(answers, limit, report)
	}
	return plan, nil
}

// keepPending removes the members for which no pending restart is known.
func (p *restartPlan) keepPending(answers map[string]pendingAnswer, waited time.Duration, report reporter) {
	p.members = slices.DeleteFunc(p.members, func(m dcs.Member) bool {
		now, a := p.keys.Member(m.Name), answers[m.Name]
		isPending := len(a.changes) > 0 || now != nil && now.Data.PendingRestart
		switch {
		case a.problem == nil:
		case !a.isUnable():
			p.undecided = append(p.undecided, m.Name)
		case !isPending:
			p.unable = append(p.unable, m.Name)
			report.printf(Warning, m.Name, "member %s runs Patroni or an earlier release, and cannot confirm its "+
				"latest settings. It is skipped: its member key shows no pending restart after %s", m.Name, waited)
		}
		return !isPending
	})
	if len(p.members) == 0 && len(p.undecided) == 0 {
		report.printf(Skipped, "", "No member has a pending restart")
	}
}

// checkUnconfirmed looks again at the members that had not confirmed their pending restarts, and
// adds those that still need attention to err, which is the result of the restart.
func (c *Cluster) checkUnconfirmed(ctx context.Context, plan restartPlan, err error, report reporter) error {
	failures, ok := errors.AsType[*MembersError](err)
	names := slices.Concat(plan.undecided, plan.unable)
	switch {
	case len(names) == 0 || err != nil && !ok:
		return err
	case ok && (failures.cause != nil || len(failures.NotTried) > 0): // it has stopped early
		for _, name := range names {
			if failures.Failed[name] == nil && !slices.Contains(failures.NotTried, name) {
				failures.NotTried = append(failures.NotTried, name)
			}
		}
		return failures
	case !ok:
		failures = &MembersError{Failed: map[string]error{}}
	}
	members := slices.DeleteFunc(slices.Clone(plan.keys.Members), func(m dcs.Member) bool {
		return !slices.Contains(names, m.Name)
	})
	keys, answers, err := c.latestPending(ctx, members, askOnce)
	if failures.cause = err; err != nil {
		return failures
	}
	for _, name := range names {
		if problem := stillPending(keys.Member(name), answers[name]); problem != nil && failures.Failed[name] == nil {
			failures.Failed[name] = problem
			report.failed(name, "restart", problem)
		}
	}
	if len(failures.Failed) == 0 {
		return nil
	}
	return failures
}

// stillPending returns why the member may still need a restart, or nil.
func stillPending(m *dcs.Member, a pendingAnswer) error {
	switch {
	case m == nil:
		return errors.New("its member key is gone, and it is not known whether a restart is pending")
	case a.problem != nil && !a.isUnable():
		return fmt.Errorf("it is not known whether a restart is pending: %w", a.problem)
	case m.Data.PendingRestart:
		return fmt.Errorf("it has only just applied its settings, and a restart is pending for: %s",
			cmp.Or(strings.Join(slices.Sorted(maps.Keys(m.Data.PendingRestartReason)), ", "), "some of them"))
	}
	return nil
}
