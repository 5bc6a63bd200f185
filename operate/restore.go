package operate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// RestoreOptions are the options of [Cluster.Restore].
type RestoreOptions struct {
	Target RecoveryTarget
	// Member becomes the leader, if the cluster has none. By default it is the first that may.
	Member string
	// AssumeStopped are members whose agents do not answer, and whose servers the caller has made
	// sure to be down. They must run this release or a later one when they come back.
	AssumeStopped []string

	// Confirm, if set, is called when the copies are ready and the cluster is still unchanged. Its
	// error ends the call, and the copies are deleted. The default is [RestorePlan.CheckComplete].
	Confirm  func(RestorePlan) error
	Progress func(Progress)
}

// RestorePlan is what a restore is about to do.
type RestorePlan struct {
	Copy     RestoredCopy // on the member that becomes the leader
	Standbys []string     // members that have a copy too, and follow at once
	Cloned   []string     // members that have none, and are cloned afterwards

	hasTarget bool
}

// CheckComplete refuses a copy that has Warnings, which a person should read first. A restore to
// the end of the archive passes, because the latest data lack the same.
func (p RestorePlan) CheckComplete() error {
	if !p.hasTarget || len(p.Copy.Warnings) == 0 {
		return nil
	}
	return refuse(Unsafe, "the copy is incomplete, so the cluster was not changed: %s",
		strings.Join(p.Copy.Warnings, "; ")).hinted("choose another target, or leave out --force and confirm this one")
}

// Restore takes the whole cluster back to a recovery target, and so discards all later commits.
// The members restore a backup beside their data while the cluster serves. After Confirm, the
// leader stops, and each member renames its directories. It returns when the new primary runs.
//
// The former data stay on each member, for [Cluster.RollBackRestore], until
// [Cluster.FinishRestore]. Once the leader has stopped, the agents complete the switch by
// themselves, even if ctx ends. It also works if no member has data, as long as the store is
// intact.
func (c *Cluster) Restore(ctx context.Context, o RestoreOptions) error {
	keys, request, err := c.planRestore(ctx, o.Target)
	if err != nil {
		return err
	}
	if keys.AwaitsRebuild() {
		return refuse(Unsafe, "tanist init --from-backup or --copy-of has not finished, and a plain restore would "+
			"accept clients without the checks of that command, and with the subscriptions of the source cluster").
			hinted("repeat that tanist init command, which also takes --to")
	}
	members, err := c.checkRestoreSwitch(ctx, &keys, o.AssumeStopped)
	if err != nil {
		return err
	}
	first, err := firstLeader(keys, members, o.Member)
	if err != nil {
		return err
	}
	if request.Timeline == 0 {
		return refuse(WrongState, "the DCS does not show the cluster's timeline").hinted("name it with --timeline")
	}
	request.NewTimeline = nextFreeTimeline(keys, members)
	p := &preparation{cluster: c, report: o.Progress}
	record, err := p.run(ctx, keys, members, first, request)
	if o.Confirm == nil {
		o.Confirm = RestorePlan.CheckComplete
	}
	if err == nil {
		p.plan.hasTarget = request.Target.IsSet()
		err = o.Confirm(p.plan)
	}
	if err == nil {
		err = c.switchData(ctx, keys, record, o.AssumeStopped, p.plan.Standbys, o.Progress)
	}
	if _, isSwitched := errors.AsType[*afterSwitchError](err); err != nil && !isSwitched {
		for _, r := range p.begun {
			c.discardRestore(ctx, r, o.Progress)
		}
	}
	return err
}

// firstLeader is the member whose copy becomes the cluster's data.
func firstLeader(keys dcs.Cluster, members []switchMember, name string) (dcs.Member, error) {
	if leader := keys.LeaderName(); leader != "" {
		if name != "" && name != leader {
			return dcs.Member{}, refuse(InvalidOptions, "the leader %s stays the leader in a restore", leader).
				hinted("switch over to " + name + " first")
		}
		name = leader
	}
	for _, m := range members {
		if m.mayLead() && (name == "" || m.Name == name) {
			return m.Member, nil
		}
	}
	if name != "" {
		return dcs.Member{}, refuse(NoCandidate, "%s does not answer, or is not eligible for promotion", name)
	}
	return dcs.Member{}, refuse(NoCandidate, "no member that answers is eligible for promotion")
}

// preparation has the members restore their copies.
type preparation struct {
	cluster *Cluster
	report  reporter
	begun   []*memberRestore // the first is the leader's
	plan    RestorePlan
}

// run returns the record of the switch when all copies are ready. A standby that fails is cloned.
func (p *preparation) run(
	ctx context.Context, keys dcs.Cluster, members []switchMember, first dcs.Member, request restore.Request,
) (dcs.Restore, error) {
	request.Purpose, request.Until = restore.Lead, 0
	request.FlushWAL = request.Timeline == p.cluster.endOfWAL(ctx, keys).Timeline
	lead, err := p.cluster.beginRestore(ctx, first, request)
	if p.begun = append(p.begun, lead); err != nil {
		return dcs.Restore{}, err
	}
	// Without a target, the members could each stop at another end of the archive.
	request.Purpose, request.Until, request.FlushWAL = restore.Follow, lead.status.Until, false
	var standbys []*memberRestore
	for _, m := range members {
		if m.Name != first.Name && request.Target.IsSet() {
			r, err := p.cluster.beginRestore(ctx, m.Member, request)
			if p.begun = append(p.begun, r); p.keeps(ctx, r, err) {
				standbys = append(standbys, r)
			}
		}
	}
	if standbys, err = p.await(ctx, lead, standbys); err != nil {
		return dcs.Restore{}, err
	}
	branch := lead.status.Result.Branch
	if branch == nil {
		return dcs.Restore{}, fmt.Errorf("%s has not reported the timeline of its copy", first.Name)
	}
	if err := p.branch(ctx, lead, standbys, branch); err != nil {
		return dcs.Restore{}, err
	}
	d := p.cluster.findDependents(ctx, &keys, members)
	if own := lead.status.Result.Replication; own != nil && own.Problem == "" {
		d.subscriptions = own.Subscriptions
	}
	d.warnOfDiscardedWAL(standbysRewind, p.report)
	p.completePlan(keys, members, lead, request)
	return recordOf(lead, request), ctx.Err()
}

// recordOf describes the switch to a complete copy.
func recordOf(lead *memberRestore, r restore.Request) dcs.Restore {
	got := lead.status.Result
	return dcs.Restore{
		ID: r.ID, SystemID: r.SystemID, Member: lead.member.Name, Timeline: uint32(got.Branch.Timeline),
		Fork: uint64(got.End.LSN) + uint64(len(got.Branch.Checkpoint)), Source: uint32(r.Timeline),
	}
}

// branch moves the copies of the standbys to the timeline of the leader's.
func (p *preparation) branch(
	ctx context.Context, lead *memberRestore, standbys []*memberRestore, b *restore.Branch,
) error {
	standbys = slices.DeleteFunc(standbys, func(r *memberRestore) bool {
		_, err := p.cluster.askRestore(ctx, r.member, http.MethodPut, "?id="+url.QueryEscape(r.id), encode(b))
		return !p.keeps(ctx, r, err)
	})
	standbys, err := p.await(ctx, lead, standbys)
	for _, r := range standbys {
		p.plan.Standbys = append(p.plan.Standbys, r.member.Name)
	}
	return err
}

// keeps reports whether a standby's restore goes on. After an error its copy is deleted.
func (p *preparation) keeps(ctx context.Context, r *memberRestore, err error) bool {
	if err != nil && ctx.Err() == nil {
		p.report.printf(Warning, r.member.Name, "a standby cannot restore the backup: %v", err)
		p.cluster.discardRestore(ctx, r, p.report)
	}
	return err == nil
}

// await waits for all restores, and returns the standbys that have succeeded.
func (p *preparation) await(
	ctx context.Context, lead *memberRestore, standbys []*memberRestore,
) ([]*memberRestore, error) {
	disks := hungDisks{}
	_, err := poll(ctx, storePollInterval, noLimit, func() (bool, error) {
		keys, _ := p.cluster.Keys(ctx) // see hungDisks.check
		look := func(r *memberRestore) (bool, error) {
			if done, err := p.cluster.lookAtRestore(ctx, r, p.report); done || err != nil {
				return done, err
			}
			return false, disks.check(&keys, r.member.Name, time.Now(), p.report)
		}
		allDone, err := look(lead)
		if err != nil {
			return false, err
		}
		standbys = slices.DeleteFunc(standbys, func(r *memberRestore) bool {
			done, err := look(r)
			allDone = allDone && (done || err != nil)
			return !p.keeps(ctx, r, err)
		})
		return allDone, nil
	})
	return standbys, err
}

// completePlan also warns of what the operator should know before the switch.
func (p *preparation) completePlan(keys dcs.Cluster, members []switchMember, lead *memberRestore, r restore.Request) {
	p.plan.Copy = copyOf(lead)
	for _, m := range members {
		if m.Name != lead.member.Name && !slices.Contains(p.plan.Standbys, m.Name) {
			p.plan.Cloned = append(p.plan.Cloned, m.Name)
		}
	}
	open := openRestore(keys)
	switch {
	case open == nil:
	case !hasFormerData(members, open.ID) && uint32(r.Timeline) >= open.Timeline:
		p.report.printf(Warning, "", "the copy has none of the commits that the restore %s has left out: to reach "+
			"them, repeat this command with --timeline %d", open.ID, open.Source)
	case uint32(r.Timeline) >= open.Timeline:
		p.report.printf(Warning, "", "the copy has none of the commits that the restore %s has discarded: to reach "+
			"them, run tanistctl restore --rollback first", open.ID)
	}
	reportEarlier(open, p.report)
	sync := overview.InForce(keys).Sync
	if sync.On() && sync.Strict && len(p.plan.Standbys) == 0 && len(p.plan.Cloned) > 0 {
		p.report.printf(Warning, "", "in strict synchronous mode, commits will wait until %s is cloned",
			strings.Join(p.plan.Cloned, " or "))
	}
	if last := postgres.LSN(keys.Status.Optime); !r.Target.IsSet() && p.plan.Copy.End.LSN < last {
		p.report.printf(Warning, "", "the archive ends at %s, but the cluster had reached %s: commits in between "+
			"are not in the copy", p.plan.Copy.End.LSN, last)
	}
}
