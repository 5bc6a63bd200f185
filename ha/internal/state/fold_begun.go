package state

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// foldedOnBegin is an action that changes the view as soon as it begins, whatever its outcome.
type foldedOnBegin interface {
	foldBegin(now time.Time, v *View, id uint64)
}

func (LoadCluster) foldBegin(now time.Time, v *View, _ uint64) {
	v.Store.Stale, v.Store.Urgent, v.Store.Drifted, v.Store.Tried = false, false, false, now
	v.Store.Covered = v.Store.Hinted
}

func (a Publish) foldBegin(now time.Time, v *View, _ uint64) {
	v.Store.Member, v.Store.MemberAt = a.Member, now
}

func (a KeepSession) foldBegin(now time.Time, v *View, _ uint64) {
	v.Store.Member, v.Store.MemberAt, v.AskedTTL = a.Request.Member, now, a.Request.TTL
}

func (a RenewKey) foldBegin(now time.Time, v *View, _ uint64) {
	v.AskedTTL, v.Lease.Internal.StatusOmitted = a.Request.TTL, a.Request.Status == nil || v.IsPositionOld(now)
	v.Failsafe.Writing = a.Request.Failsafe
	if s := a.Request.Status; s != nil {
		v.Lease.Internal.Optime, v.Internal.SentTimeline = s.Optime, s.Timeline
	}
	if a.Request.Timeline != 0 { // only a read shows that it is reserved
		v.Lease.Reserves, v.Store.Stale, v.Store.Urgent = v.Lease.Reserves-1, true, true
	}
	if v.Store.MemberRides = a.Request.Publish; v.Store.MemberRides {
		v.Store.Member, v.Store.MemberAt = a.Request.Member, now
	}
}

func (a AcquireKey) foldBegin(now time.Time, v *View, _ uint64) {
	if a.Request.Takeover != nil {
		foldTakeOver(now, v)
	}
	foldRequestUnanswered(v)
	v.Store.Member, v.Store.MemberAt = a.Request.Member, now
	if v.Lease.State == LeasePromised || (v.Lease.State == LeaseHeld && v.StoreChanged()) {
		// The current lease stays, whatever the outcome of the request.
		v.Lease.Decided, v.Lease.Timeline = now, postgres.Timeline(a.Request.Timeline)
		return
	}
	v.Lease = Lease{State: LeaseDoubt, Decided: now, Timeline: postgres.Timeline(a.Request.Timeline)}
	v.Lease.Internal.HasProof = acquiresWithProof(v, a.Request)
}

// foldRequestUnanswered marks a request as failed when we ask for the leader key that we have
// released for it. Its candidate may still look fit, and we would hand over again and again.
func foldRequestUnanswered(v *View) {
	f, released := v.Store.Cluster.Failover, v.Vacancy.Since
	if !v.Lease.Internal.Released || v.Vacancy.LastName != v.Self.Name {
		return
	}
	if v.RequestDue(released, f) && v.RequestSeen.Before(released) && f.Candidate != v.Self.Name &&
		f.Version != v.FailedRequest {
		v.FailedRequest, v.FailedWhy = f.Version, "no other member has taken the leader key"
	}
}

func (a ReleaseKey) foldBegin(now time.Time, v *View, _ uint64) {
	waited := min(now.Sub(v.Lease.Since), now.Sub(v.Sync.Told))
	if v.IsStandby() && v.SyncPhase() == SyncReloading && waited >= v.Settings.TTL {
		v.Internal.ReloadIgnored = now
	}
	v.Store.Member, v.Store.MemberAt = a.Request.Member, now
	v.Lease.State, v.Lease.Auth = LeaseDoubt, Authority{}
	v.Internal.Upgrade.MayCommit = v.Internal.Upgrade.MayCommit || a.Request.Upgrade != nil
	v.Lease.Cause, v.Lease.Internal.Released, v.Lease.Giving = "released", true, true
}

func (a RunTask) foldBegin(now time.Time, v *View, id uint64) {
	if a.Why == WhySlots || a.Why == WhyRestart && len(v.CopyableSlots()) > 0 {
		v.Configured.Copied = v.NewCopyAttempt(now)
	}
	if a.Task.Kind == postgres.TaskClone || a.Task.Kind == postgres.TaskRewind {
		v.Configured.Copied = CopyAttempt{} // the copies are lost with the data, so count anew
	}
	t := &TaskView{ID: id, Task: a.Task, Why: a.Why, Since: now}
	if a.Task.Kind == postgres.TaskWipe && a.Task.Upstream != nil {
		t.Internal.Forgotten = &forgotten{v.Internal.Data, v.Local.ArchiveProblem}
	}
	foldUnarchived(v, a.Task)
	foldLeaderAsStandby(v, a.Task)
	v.Task = t
	FoldTaskBegun(now, v, a)
	foldCheckpointInterrupted(v, a.Task.Kind)
}

func (a CancelTask) foldBegin(now time.Time, v *View, _ uint64) {
	if v.Task != nil && v.Task.ID == a.Task {
		t := *v.Task
		t.Cancelled, t.CancelledAt, t.Internal.Overdue = a.Cause, now, a.Overdue
		v.Task = &t
	}
}

func (WriteConfig) foldBegin(now time.Time, v *View, _ uint64) {
	if !v.Pause.Read.IsZero() {
		v.Pause.Internal.ConfigSent = now
	}
}

func (GiveUpRequest) foldBegin(_ time.Time, v *View, _ uint64) { v.Lanes[LaneStore].Given = true }

func (KillServer) foldBegin(now time.Time, v *View, _ uint64) { v.Killed = now }

func (Observe) foldBegin(_ time.Time, v *View, _ uint64) { v.Local.Stale = false }

func (a Configure) foldBegin(_ time.Time, v *View, _ uint64) {
	c := &v.Configured
	if v.StandbyRoleChanged() || c.Done == c.Version {
		c.Version++ // so that it is tried again if it fails
	}
	c.StandbySlots, c.KeptStandbySlots = a.Settings.StandbySlots, a.Settings.KeepStandbySlots
	v.Internal.KeptSyncNames = a.Settings.KeepSyncNames
	if c.StandbySlots != "" {
		v.Local.Internal.ConsumersAhead = false
	}
	c.Feedback, c.Internal.SyncSlots = a.Settings.Feedback, a.Settings.SyncSlots
	c.Sent, c.Leading = c.Version, v.IsStandbyLeader()
}

func (a EnsureSlots) foldBegin(_ time.Time, v *View, _ uint64) { foldEnsureSlotsBegun(v, a) }

func (a PollPeer) foldBegin(now time.Time, v *View, id uint64) {
	v.updatePeer(a.Member.Name, func(p *PeerView) { p.Asking, p.Sent = id, now })
}

func (a AwaitPeer) foldBegin(now time.Time, v *View, id uint64) {
	PollPeer{a.Member}.foldBegin(now, v, id)
}

func (a AskFailsafe) foldBegin(_ time.Time, v *View, _ uint64) { v.Failsafe.Asked = a.Members }

func (a ArmFence) foldBegin(_ time.Time, v *View, _ uint64) {
	if a.Order.Kill.After(v.Fence.Until) {
		v.Fence.Until = a.Order.Kill
	}
}

func (DisarmFence) foldBegin(_ time.Time, v *View, _ uint64) { v.Fence.Dismissed = true }

func (a ArmWatchdog) foldBegin(_ time.Time, v *View, _ uint64) { foldArmWatchdogBegun(v, a.Order) }

func (a EndHandover) foldBegin(_ time.Time, v *View, _ uint64) {
	if v.Handover != nil && a.Why != "" {
		v.FailedRequest, v.FailedWhy = v.Handover.Request, a.Why
	}
	v.Handover = nil
}

func (ForgetClaim) foldBegin(now time.Time, v *View, _ uint64) { v.Initialize = ClaimView{Failed: now} }

func (a WriteEvent) foldBegin(_ time.Time, v *View, _ uint64) { v.Succession = Succession{} }

func (a SetSyncNames) foldBegin(now time.Time, v *View, _ uint64) {
	if v.Sync.Managed != a.Managed || v.Sync.Value != a.Value {
		foldPlaceholderReplaced(v, a)
		v.Sync = SyncView{Managed: a.Managed, Value: a.Value, Told: now}
		v.Configured.Version++
	}
}

func (a SetOrder) foldBegin(_ time.Time, v *View, _ uint64) {
	if v.Order = a.Order; a.Order != nil && a.Order.What == OrderReinitialize {
		v.Local.Internal.ClonePause = 0
	}
}

func (a ScheduleRestart) foldBegin(_ time.Time, v *View, _ uint64) { v.Scheduled = a.Restart }

func (a Reply) foldBegin(now time.Time, v *View, _ uint64) {
	v.dropCommand(a.Command)
	if a.Promise != nil {
		foldPromiseMade(now, v, a.Promise)
	}
}

func (a Quit) foldBegin(_ time.Time, v *View, _ uint64) { v.Done, v.Fatal = true, a.Problem }

// foldUnarchived records that a task discards WAL files before archiving was tried: reinit and
// maintenance mode do not wait for the archive.
func foldUnarchived(v *View, t postgres.Task) {
	n, when := v.Local.Obs.Unarchived, ""
	switch {
	case n == 0 || v.TriedArchiving() || v.StandbysArchive():
		return
	case t.Kind == postgres.TaskWipe && !t.Rename:
		when = "the data directory was emptied"
	case t.Kind == postgres.TaskFollow && v.RejoinsWithoutRestart():
		when = "the server began to follow the leader"
	default:
		return
	}
	v.Local.ArchiveProblem = fmt.Sprintf(
		"%d WAL files were still waiting to be archived when %s (hint: if they are missing from the archive, take "+
			"a new base backup)", n, when)
}

// foldLeaderAsStandby records that the primary of this leader key is started as a standby. Its
// timeline is used, so its promotion reserves another one with a renewal (C9).
func foldLeaderAsStandby(v *View, t postgres.Task) {
	if t.Kind != postgres.TaskStart || t.AsPrimary || !v.HoldsKey() || v.Lease.Late || v.Settings.StandbyCluster {
		return
	}
	if v.Local.WasPrimary {
		v.Lease.Spent = max(v.Lease.Timeline, postgres.Timeline(v.Store.Cluster.Reserved.Timeline))
		v.Lease.Reserves = maxReserveAttempts
	}
}

func (a PromptPeer) foldBegin(now time.Time, v *View, id uint64) {
	PollPeer(a).foldBegin(now, v, id)
	v.updatePeer(a.Member.Name, func(p *PeerView) { p.Prompted = now })
}

func (a EndDrain) foldBegin(_ time.Time, v *View, _ uint64) {
	if v.Task != nil && v.Task.ID == a.Task {
		t := *v.Task
		t.Drained, t.Text = true, ""
		v.Task = &t
	}
}
