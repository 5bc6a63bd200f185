package operate

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// RecoveryTarget says which state of the data a restore recovers. At most one of Time, LSN and Name
// may be set. With none, all WAL in the archive is replayed.
type RecoveryTarget struct {
	Time time.Time
	LSN  postgres.LSN
	Name string // of a restore point
	// Backup is the base backup's name in the backup tool. By default it is the newest one before
	// Time, or else the newest one.
	Backup string
	// Timeline is the one to follow. By default it is the cluster's current timeline.
	Timeline postgres.Timeline
}

// VerifyRestoreOptions are the options of [Cluster.VerifyRestore].
type VerifyRestoreOptions struct {
	Target RecoveryTarget
	// Member runs the restore. By default it is a running standby, or else the leader.
	Member string
	// Keep leaves the copy running on a private socket, until [Cluster.CancelRestore] or the end of
	// the member's agent. The copy is then not checked for damage, and no success is recorded.
	// The primary first switches to a new WAL segment, so that the archive reaches the target.
	Keep bool

	Progress func(Progress)
}

// RestoredCopy describes a backup that was restored, and whose WAL was replayed.
type RestoredCopy struct {
	Member string
	// LastCommit is the time of the last replayed transaction. It is zero if none was replayed.
	LastCommit time.Time
	End        postgres.Position // of the replayed WAL
	Took       time.Duration
	Checks     []string // what was checked, for people
	Warnings   []string // what the copy unexpectedly lacks, for people
	Conninfo   string   // connects to a copy that was kept, on the member's host
	// ToolWarnings are those of the backup tool, of restore_command and of the copy's server.
	ToolWarnings []string
	// Reused means that an earlier call of [Cluster.Rebuild] has restored these data.
	Reused bool
}

func copyOf(r *memberRestore) RestoredCopy {
	got := r.status.Result
	return RestoredCopy{
		Member: r.member.Name, LastCommit: got.LastCommit, End: got.End, Took: got.Took, Checks: got.Checks,
		Warnings: got.Warnings, Conninfo: got.Conninfo, ToolWarnings: got.ToolWarnings, Reused: r.isReused,
	}
}

// VerifyRestore has a member restore a backup beside its data directory, replay the archive, check
// the copy, and delete it. Without a target it fails unless the archive has each segment that the
// cluster had completed. It changes nothing in the cluster or the archive, but records a success in
// the store. The end of ctx cancels the restore.
func (c *Cluster) VerifyRestore(ctx context.Context, o VerifyRestoreOptions) (RestoredCopy, error) {
	keys, request, err := c.planRestore(ctx, o.Target)
	if err != nil {
		return RestoredCopy{}, err
	}
	m, err := restoringMember(keys, o.Member)
	if err != nil {
		return RestoredCopy{}, err
	}
	if o.Keep {
		request.Purpose, request.Until = restore.Keep, 0
		if o.Target.Timeline == 0 {
			request.Until = c.switchWAL(ctx, keys, request, o.Progress)
		}
	}
	r, err := c.beginRestore(ctx, m, request)
	disks := hungDisks{}
	if err == nil {
		_, err = poll(ctx, storePollInterval, noLimit, func() (bool, error) {
			if done, err := c.lookAtRestore(ctx, r, o.Progress); done || err != nil {
				return done, err
			}
			current, _ := c.Keys(ctx) // see hungDisks.check
			return false, disks.check(&current, m.Name, time.Now(), o.Progress)
		})
	}
	if err != nil && (ctx.Err() != nil || len(disks) > 0) {
		c.discardRestore(ctx, r, o.Progress)
	} else if err != nil && r.status.State == restore.Failed {
		err = c.explainFailedRestore(ctx, keys, err)
	}
	return copyOf(r), err
}

// switchWAL has the primary archive a commit that is later than any target. It returns the value
// for r.Until, or 0: an earlier target can be restored without that.
func (c *Cluster) switchWAL(ctx context.Context, keys dcs.Cluster, r restore.Request, report reporter) postgres.LSN {
	leader, ok := memberNamed(keys, keys.LeaderName())
	if !ok {
		return 0
	}
	r.Purpose = restore.Flush
	status, err := c.askRestore(ctx, leader, http.MethodPost, "", encode(&r))
	if err != nil {
		report.printf(Warning, leader.Name, "the latest commits may not be archived yet, because the primary "+
			"has not switched to a new WAL segment: %v", err)
	}
	return status.Until
}

// explainFailedRestore adds the likely cause to the error of a restore.
func (c *Cluster) explainFailedRestore(ctx context.Context, before dcs.Cluster, failure error) error {
	if pgbackrest.LacksHistory(failure.Error()) {
		return fmt.Errorf("%w; if the target is from before a major upgrade that was rolled back, name the timeline "+
			"of that time with --timeline", failure)
	}
	return c.mentionBackup(ctx, before, failure)
}

// mentionBackup adds to the error of a restore that the cluster has been taking a backup since the
// keys before were read. The tools expire a backup even while it is being restored.
func (c *Cluster) mentionBackup(ctx context.Context, before dcs.Cluster, failure error) error {
	after, err := c.load(ctx)
	if err != nil {
		return failure
	}
	was, is := schedule.RecordOf(&before), schedule.RecordOf(&after)
	if (is.Running.ID == "" || is.Running.Kind == dcs.BackupVerify) &&
		is.Full.Success.ID == was.Full.Success.ID && is.Incremental.Success.ID == was.Incremental.Success.ID {
		return failure
	}
	return fmt.Errorf("%w; a backup was running meanwhile, and may have expired the one that was being restored, "+
		"so try again after it has ended", failure)
}

// planRestore reads the store, and returns a request to verify the target.
func (c *Cluster) planRestore(
	ctx context.Context, t RecoveryTarget,
) (keys dcs.Cluster, r restore.Request, err error) {
	switch keys, err = c.load(ctx); {
	case err != nil:
		return keys, r, err
	case keys.Initialize == nil || keys.Initialize.SystemID == "":
		return keys, r, refuse(WrongState, "the DCS does not have the system identifier of cluster %s", c.name).
			hinted("if the DCS was lost too, use tanist init --from-backup, as docs/disaster-recovery.md describes")
	case overview.SettingsOf(keys.Config).StandbyCluster:
		return keys, r, refuse(WrongState, "%s is a standby cluster", c.name).hinted("run this on its source cluster")
	}
	end := c.endOfWAL(ctx, keys)
	r = restore.Request{
		ID:      c.newSwitchID(),
		Purpose: restore.Verify, Target: restore.Target{Time: t.Time, LSN: t.LSN, Name: t.Name},
		Backup: t.Backup, SystemID: keys.Initialize.SystemID, Timeline: end.Timeline,
	}
	if t.Timeline != 0 && t.Timeline != end.Timeline {
		r.Timeline = t.Timeline
	} else if !r.Target.IsSet() {
		r.Until = end.LSN
	}
	if err := r.Validate(); err != nil {
		return keys, r, refuseFor(InvalidOptions, err)
	}
	if t.Time.After(c.now()) {
		return keys, r, refuse(InvalidOptions, "the target %s is in the future", restore.FormatTime(t.Time)).
			hinted("check its time zone")
	}
	return keys, r, nil
}

// endOfWAL is the position of the primary, or else the last one that a primary has published. It is
// zero if that is unknown.
func (c *Cluster) endOfWAL(ctx context.Context, keys dcs.Cluster) postgres.Position {
	if leader, ok := memberNamed(keys, keys.LeaderName()); ok {
		if a := c.client.Poll(ctx, []dcs.Member{leader})[0]; a.Writable && a.Position.Timeline != 0 {
			return a.Position
		}
	}
	if s := keys.Status; s.Timeline != 0 {
		return postgres.Position{Timeline: postgres.Timeline(s.Timeline), LSN: postgres.LSN(s.Optime)}
	}
	if r := keys.CurrentRestore(); r != nil { // no primary has run since
		return postgres.Position{Timeline: postgres.Timeline(r.Source)}
	}
	return postgres.Position{}
}

// restoringMember is the member of that name, or else the one whose work disturbs clients least.
func restoringMember(keys dcs.Cluster, name string) (dcs.Member, error) {
	if name != "" {
		if m, ok := memberNamed(keys, name); ok {
			return m, nil
		}
		return dcs.Member{}, refuse(UnknownMember, "%s is not a member of the cluster", name)
	}
	if len(keys.Members) == 0 {
		return dcs.Member{}, refuse(WrongState, "the cluster has no members").hinted("start the agents")
	}
	standby := slices.IndexFunc(keys.Members, func(m dcs.Member) bool {
		return m.Name != keys.LeaderName() && m.Data.State == dcs.StateRunning
	})
	leader := slices.IndexFunc(keys.Members, func(m dcs.Member) bool { return m.Name == keys.LeaderName() })
	if standby >= 0 {
		return keys.Members[standby], nil
	}
	return keys.Members[max(leader, 0)], nil
}
