package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// RebuildOptions are the options of [Cluster.Rebuild]. The caller reads them from the repository.
type RebuildOptions struct {
	SystemID string
	Target   RecoveryTarget // its Timeline is required
	// ArchiveEnd, if set, is the position that a replay without a target has to reach. Without
	// Copy, a time or an LSN after the last commit before that position then restores all WAL, with
	// a warning, instead of failing.
	ArchiveEnd postgres.LSN
	// HighestTimeline is that of the archive. The cluster gets a higher one.
	HighestTimeline postgres.Timeline
	// Tool is a dynamic configuration with only postgresql.backup_tool, its command, and the
	// restore_command. Defaults is the one for a backup that has none. Both are JSON objects.
	Tool, Defaults []byte
	// Copy detaches the cluster from its source, which may be running: it gets no archiving, backup
	// schedule, slots, callbacks, subscriptions or known job schedulers.
	Copy bool
	// AssumeStopped are the hosts of former members at which another server answers by now.
	AssumeStopped []string
	// Memory, if set, is that of the member's host, in bytes. If the backup's shared_buffers is
	// more than half of it, the memory parameters are sized for that host, with a warning.
	Memory int64

	// Confirm, if set, is called with the data and the dynamic configuration that the cluster will
	// get. Its error ends the call, and the data are deleted.
	Confirm  func(data RestoredCopy, config []byte) error
	Progress func(Progress)
}

// Rebuild gives a new cluster the data and the settings of another one's backup. Its only member
// must have bootstrap.create_cluster: false. It can be repeated after an error, and is refused as
// [AlreadyDone] once the cluster has had data. For pgBackRest, InitFromBackup of package
// agent/patroni finds the options.
//
// If the replay ends too early, or a former member answers, the call fails, but the member keeps
// the restored data. A repeated call uses them if it asks for the same data.
//
// Nothing can fence the former cluster. Without Copy, the call is refused while a server answers at
// an address in the backup, but the caller has to make sure that those hosts stay off.
func (c *Cluster) Rebuild(ctx context.Context, o RebuildOptions) error {
	if err := c.prepareRebuild(ctx, o); err != nil {
		return err
	}
	keys, request, err := c.planRestore(ctx, o.Target)
	if err != nil {
		return err
	}
	request.Purpose, request.NewTimeline = restore.Lead, max(request.Timeline, o.HighestTimeline)+1
	if request.Rebuild = restore.Replacement; o.Copy {
		request.Rebuild = restore.Detached
	}
	if !request.Target.IsSet() || !o.Copy {
		request.Until = o.ArchiveEnd
	}
	first, err := restoringMember(keys, "")
	if err != nil {
		return err
	}
	lead, err := c.restoreOrReuse(ctx, first, request, o.Progress)
	if request.ID = lead.id; err == nil {
		err = c.openRebuilt(ctx, keys, lead, request, o)
	}
	_, isSwitched := errors.AsType[*afterSwitchError](err)
	_, isPostponed := errors.AsType[*restore.PostponedError](err)
	switch {
	case isPostponed:
		reporter(o.Progress).printf(Step, first.Name, "%s: the restored data are kept for a repeated command; "+
			"tanistctl restore --cancel deletes them", first.Name)
	case err != nil && !isSwitched:
		c.discardRestore(ctx, lead, o.Progress)
	}
	return err
}

// restoreOrReuse returns when m has a complete copy. It deletes the copy of an earlier attempt,
// unless that has the same data. The first result is valid even with an error.
func (c *Cluster) restoreOrReuse(
	ctx context.Context, m dcs.Member, request restore.Request, report reporter,
) (*memberRestore, error) {
	earlier, err := c.askRestore(ctx, m, http.MethodGet, "?inventory=1", nil)
	if err == nil && request.IsSatisfiedBy(earlier.Result) && slices.Contains(earlier.Inventory.Prepared, earlier.ID) {
		report.printf(Step, m.Name, "%s: using the data that the last attempt has restored", m.Name)
		return &memberRestore{member: m, id: earlier.ID, status: earlier, isReused: true}, nil
	}
	if err == nil {
		_, err = c.askRestore(ctx, m, http.MethodDelete, "", nil)
	}
	if err != nil {
		return &memberRestore{member: m, id: request.ID}, err
	}
	lead, err := c.beginRestore(ctx, m, request)
	if err == nil {
		_, err = (&preparation{cluster: c, report: report}).await(ctx, lead, nil)
	}
	if err != nil && lead.status.Result.Satisfies != nil {
		err = &restore.PostponedError{Err: err}
	}
	return lead, err
}

// prepareRebuild gives the DCS what a restore needs of it.
func (c *Cluster) prepareRebuild(ctx context.Context, o RebuildOptions) error {
	keys, err := c.load(ctx)
	switch {
	case err != nil:
		return err
	case keys.Leader != nil || keys.Reserved.Timeline != 0 || keys.Status.Optime != 0:
		return refuse(AlreadyDone, "cluster %s has already had data", c.name)
	case len(keys.Members) != 1:
		return refuse(WrongState, "a rebuild needs one member, and cluster %s has %d", c.name, len(keys.Members)).
			hinted("run only the agent of the first member until the cluster has its data")
	case !dcs.ValidSystemID(o.SystemID) || o.Target.Timeline == 0:
		return refuse(InvalidOptions, "a rebuild needs the system identifier and the timeline of the backup")
	}
	if has, err := c.inventoryOf(ctx, keys.Members[0]); err != nil || has.SystemID != "" {
		return cmp.Or(err, error(refuse(AlreadyDone, "%s already has data", keys.Members[0].Name)))
	}
	old := cmp.Or(keys.Config, &dcs.Config{})
	config, _, err := document.Patch(old.Raw, o.Tool)
	if err != nil {
		return refuseFor(InvalidOptions, err)
	}
	err = writeKeys(ctx, func(ctx context.Context) error {
		// The mark is first: the other two keys alone look like a cluster that has lost its data.
		if err := c.keys.BeginRebuild(ctx, &keys); err != nil {
			return err
		}
		if err := c.keys.SetInitialize(ctx, keys.Initialize, o.SystemID); err != nil {
			return err
		}
		return c.keys.PutConfig(ctx, old.Version, config)
	}, mayRepeat)
	if err == nil {
		c.awaitApplied(ctx, keys, o.Progress)
	}
	return err
}

// openRebuilt asks, and switches to the complete copy.
func (c *Cluster) openRebuilt(
	ctx context.Context, keys dcs.Cluster, lead *memberRestore, request restore.Request, o RebuildOptions,
) error {
	got := lead.status.Result
	if got.Origin == nil || got.Branch == nil || keys.Config == nil {
		return refuse(Unsafe, "the agent of %s cannot rebuild a cluster", lead.member.Name).
			hinted("it must run tanist 0.7.0 or newer")
	}
	if err := o.checkFormerMembers(ctx, got.Origin.Members); err != nil {
		return err
	}
	data := copyOf(lead)
	config, warnings, err := rebuiltConfig(got, keys.Config.Raw, o)
	if err != nil {
		return fmt.Errorf("use the settings of the backup: %w", err)
	}
	for _, text := range warnings {
		reporter(o.Progress).printf(Warning, "", "%s", text)
	}
	if o.Confirm != nil {
		if err := o.Confirm(data, config); err != nil {
			return err
		}
	}
	// The question may have been open for hours.
	r := recordOf(lead, request)
	members, err := c.checkRestoreSwitch(ctx, &keys, nil)
	err = cmp.Or(err, checkStillPossible(keys, keys, members, r), o.checkFormerMembers(ctx, got.Origin.Members))
	if err != nil {
		return err
	}
	write := func(ctx context.Context) error { return c.keys.PutRebuild(ctx, &keys, r, config) }
	if err := writeKeys(ctx, write, func(err error) error { return &afterSwitchError{mayRepeat(err)} }); err != nil {
		return err
	}
	reporter(o.Progress).printf(Step, r.Member, "%s: switching to the restored data", r.Member)
	if err := c.awaitRestored(ctx, r, nil, o.Progress); err != nil || !o.Copy {
		return err
	}
	if err := c.FinishRestore(ctx, nil, nil); err != nil { // a copy has no backups to protect
		reporter(o.Progress).printf(Warning, "", "run tanistctl restore --finish, which has failed: %v", err)
	}
	return nil
}

// checkFormerMembers only opens TCP connections, because the passwords may be lost.
func (o RebuildOptions) checkFormerMembers(ctx context.Context, former []postgres.Upstream) error {
	if o.Copy {
		return ctx.Err()
	}
	alive := make([]string, len(former))
	var all sync.WaitGroup
	for i, m := range former {
		if slices.Contains(o.AssumeStopped, m.Host) {
			continue
		}
		all.Go(func() {
			address := net.JoinHostPort(m.Host, strconv.Itoa(m.Port))
			if conn, err := (&net.Dialer{Timeout: memberTimeout}).DialContext(ctx, "tcp", address); err == nil {
				alive[i], _ = address, conn.Close() // nothing was sent
			}
		})
	}
	all.Wait()
	slices.Sort(alive)
	if alive = slices.DeleteFunc(slices.Compact(alive), func(a string) bool { return a == "" }); len(alive) > 0 {
		refusal := refuse(Unsafe, "a former member still answers at %s, so a second cluster would cause split brain",
			strings.Join(alive, ", ")).hinted("that server may have newer commits than the archive; switch it off " +
			"only if you do not need them; if another server has that address now, give --assume-stopped HOST")
		return &restore.PostponedError{Err: refusal}
	}
	return ctx.Err()
}
