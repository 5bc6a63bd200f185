package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// ReinitOptions say which standbys are cloned again.
type ReinitOptions struct {
	// Members are their names. There must be one at least, and the leader must not be among them.
	Members []string
	// FromLeader copies from the leader, even if another member is a clone source.
	FromLeader bool
	// Force cancels a task that runs on a member's server. Without it such a member refuses.
	Force bool
	// ShouldForce, if not nil, is asked after such a refusal whether to cancel that task after all.
	ShouldForce func(member, reason string) bool
	// NoWait returns when the copies have begun.
	NoWait bool

	Progress func(Progress)
}

const reinitWork = "reinitialize"

// Reinit discards the data of standbys and clones them again. It returns when each replicates. A
// member fails after three failed copies, or if its server does not start; its agent keeps trying.
// The error is then a [*MembersError].
func (c *Cluster) Reinit(ctx context.Context, o ReinitOptions) error {
	if len(o.Members) == 0 { // omitting the names must not reinitialize every member
		return refuse(InvalidOptions, "no member is named")
	}
	keys, members, err := c.loadMembers(ctx, o.Members)
	if err != nil {
		return err
	}
	if slices.Contains(o.Members, keys.LeaderName()) {
		return refuse(Unsafe, "%s is the leader of cluster %s", keys.LeaderName(), c.name)
	}
	var begun []*runningCopy
	begin := func(m dcs.Member) (result, error) {
		before, _ := c.statusOf(ctx, m) // an unreachable member fails below
		if err := c.beginCopy(ctx, m, o); err != nil {
			return result{}, err
		}
		begun = append(begun, &runningCopy{member: m, before: before, since: time.Now()})
		return result{Done, reinitWork + " for member " + m.Name}, nil
	}
	err = memberWork{name: reinitWork, report: o.Progress, do: begin}.run(ctx, members)
	if o.NoWait || len(begun) == 0 || ctx.Err() != nil {
		return err
	}
	failures, ok := errors.AsType[*MembersError](err)
	if !ok {
		failures = &MembersError{Failed: map[string]error{}}
	}
	if failures.cause = c.awaitCopies(ctx, begun, failures.Failed, o.Progress); len(failures.Failed) > 0 {
		return failures
	}
	return nil
}

func (c *Cluster) beginCopy(ctx context.Context, m dcs.Member, o ReinitOptions) error {
	op, req := c.operatorOf(m), restclient.ReinitializeRequest{Force: o.Force, FromLeader: o.FromLeader}
	err := op.Reinitialize(ctx, m.Data.APIURL, req)
	no, _ := errors.AsType[*restclient.Refusal](err)
	isBusy := no != nil && strings.HasSuffix(no.Reason, " already in progress") // Patroni has only this text
	if req.Force || !isBusy || o.ShouldForce == nil || !o.ShouldForce(m.Name, no.Reason) {
		return err
	}
	req.Force = true
	return op.Reinitialize(ctx, m.Data.APIURL, req)
}

// runningCopy tracks a member that is being reinitialized.
type runningCopy struct {
	member       dcs.Member
	before       restclient.Status
	since        time.Time
	lastProgress string // the progress that was reported last
}

const (
	// maxFailedCopies is the number of failed copies after which the wait ends.
	maxFailedCopies = 3
	// copyPollInterval is how often a member is polled for the progress of its copy.
	copyPollInterval = 2 * time.Second
)

// awaitCopies waits until each member runs on its new data, or is entered into failed.
func (c *Cluster) awaitCopies(
	ctx context.Context, left []*runningCopy, failed map[string]error, report reporter,
) error {
	var names []string
	for _, r := range left {
		names = append(names, r.member.Name)
	}
	report.printf(Step, "", "Waiting for reinitialize to complete on: %s", strings.Join(names, ", "))
	_, err := poll(ctx, copyPollInterval, noLimit, func() (bool, error) {
		left = slices.DeleteFunc(left, func(r *runningCopy) bool {
			done, err := c.lookAtCopy(ctx, r, report)
			if err != nil {
				failed[r.member.Name] = err
				report.failed(r.member.Name, reinitWork, err)
			}
			return done || err != nil
		})
		return len(left) == 0, nil
	})
	for _, r := range left {
		failed[r.member.Name] = err
	}
	return err
}

// lookAtCopy reports how far a copy is. It fails if the copy is not expected to complete.
func (c *Cluster) lookAtCopy(ctx context.Context, r *runningCopy, report reporter) (done bool, err error) {
	name := r.member.Name
	now, err := c.statusOf(ctx, r.member)
	works := now.ReplicationState != "" || isLeader(now) || now.TanistDelayed
	if err == nil && hasRestarted(r.before, now) && works {
		c.askPendingOnce(ctx, r.member) // for its wait until the member key shows the new server
		report.printf(Step, name, "Reinitialize is completed on: %s", name)
		return true, nil
	}
	if why := r.failure(now); err == nil && why != "" {
		return false, errors.New(why + "; its agent keeps trying")
	}
	if progress := progressOf(now, err); progress != r.lastProgress {
		r.lastProgress = progress
		report.printf(Step, name, "%s: %s, after %s", name, progress, time.Since(r.since).Round(time.Second))
	}
	return false, nil
}

// failure returns why the copy is not expected to complete, or "" if it is.
func (r *runningCopy) failure(now restclient.Status) string {
	earlier := r.before.TanistCloneFailures
	if now.TanistStart != r.before.TanistStart { // a new agent counts from zero
		earlier = 0
	}
	switch {
	case now.TanistCloneFailures-earlier >= maxFailedCopies:
		return fmt.Sprintf("%d attempts to clone have failed: %s",
			now.TanistCloneFailures-earlier, now.TanistCloneProblem)
	case now.State == dcs.StateStartFailed:
		return "the server does not start after the clone: " + cmp.Or(now.TanistReason, "see its log")
	}
	return ""
}

// progressOf describes the progress of a copy.
func progressOf(s restclient.Status, err error) string {
	switch {
	case err != nil:
		return "does not answer (" + err.Error() + ")"
	case s.TanistProgress != "":
		return string(s.State) + ", " + s.TanistProgress
	}
	return string(s.State)
}
