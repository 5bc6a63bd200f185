package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
)

// SetUpBackupsOptions are the options of [Cluster.SetUpBackups]. A field that is empty keeps the
// value of the dynamic configuration, or else gets the default.
type SetUpBackupsOptions struct {
	// Command calls pgBackRest on each member. The default is "pgbackrest --stanza=SCOPE".
	Command string
	// Full, Incremental and Verify are cron expressions. If the cluster has no schedule, the
	// defaults are Sunday at 01:00, the other days at 01:00, and Sunday at 04:00.
	Full, Incremental, Verify string
	Timezone                  string // of those; the default is UTC

	// Confirm, if not nil, is called after the checks, with the change of the dynamic configuration
	// as a JSON patch. Its error ends the call, and nothing is changed.
	Confirm  func(patch []byte) error
	Progress func(Progress)
}

// SetUpBackups takes a running cluster whose members have pgBackRest's configuration file to a
// verified backup. It creates the stanza, checks that each member finds it, turns archiving on,
// sets the schedule, takes a full backup, and tests a restore. If archive_mode was off, it restarts
// the members, with a switchover if there is a standby for that.
//
// It refuses if a member archives with another tool. After a failure before the backup is complete,
// it puts the previous settings back, except archive_mode. It may be repeated, and then takes an
// incremental backup, because a full one would expire an older one.
func (c *Cluster) SetUpBackups(ctx context.Context, o SetUpBackupsOptions) (RestoredCopy, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return RestoredCopy{}, err
	}
	toolPatch, patch, err := c.planBackupSetup(ctx, keys, o)
	if err == nil && o.Confirm != nil {
		err = o.Confirm(patch)
	}
	if err != nil {
		return RestoredCopy{}, err
	}
	report := reporter(o.Progress)
	if err := c.prepareStanza(ctx, toolPatch, report); err != nil {
		c.undoBackupSetup(ctx, keys.Config, toolPatch, report)
		return RestoredCopy{}, setupFailed("set up the archive", err)
	}
	if run, err := c.takeFirstBackup(ctx, keys, patch, report); err != nil {
		if !run.Complete {
			c.undoBackupSetup(ctx, keys.Config, patch, report)
		}
		return RestoredCopy{}, err
	}
	if keys, err = c.load(ctx); err != nil {
		return RestoredCopy{}, setupFailed("test the first backup", err)
	}
	c.reportStandbyArchiving(ctx, keys, report)
	member := schedule.Verifier(&keys, overview.SettingsOf(keys.Config).PausedMembers, 0)
	restored, err := c.VerifyRestore(ctx, VerifyRestoreOptions{Member: member, Progress: o.Progress})
	if err != nil {
		return restored, setupFailed("test the first backup", err)
	}
	return restored, nil
}

// setupFailed hides a Refusal, because earlier steps have changed the cluster.
func setupFailed(step string, err error) error {
	hint := strings.TrimPrefix(Hint(err)+"; repeat the command when that is fixed", "; ")
	if _, isRefusal := errors.AsType[*Refusal](err); isRefusal {
		err = errors.New(err.Error())
	}
	return withHint(fmt.Errorf("%s: %w", step, err), hint)
}

// planBackupSetup returns the patch that only names the tool, and the whole one.
func (c *Cluster) planBackupSetup(
	ctx context.Context, keys dcs.Cluster, o SetUpBackupsOptions,
) (toolPatch, patch []byte, err error) {
	if err := checkLeaderBacksUp(&keys); err != nil {
		return nil, nil, err
	}
	for _, m := range keys.Members {
		if err := checkBacksUp(m); err != nil {
			return nil, nil, err
		}
	}
	if keys.Config == nil || isPaused(keys) {
		return nil, nil, refuse(WrongState, "the cluster is in maintenance mode, or has no dynamic configuration")
	}
	s, err := ha.Merge(ha.DefaultSettings(), keys.Config.Raw)
	if err != nil {
		return nil, nil, refuseFor(WrongState, err)
	}
	if err := checkNoOtherArchive(s.Postgres); err != nil {
		return nil, nil, err
	}
	haveOwn, err := c.checkArchivers(ctx, keys.Members, s.Postgres, o.Progress)
	if err != nil {
		return nil, nil, err
	}
	tool := map[string]any{"backup_tool": "pgbackrest"}
	if o.Command != "" {
		tool["backup_tool_command"] = o.Command
	}
	command := cmp.Or(o.Command, s.Postgres.Backup.Command, "pgbackrest --stanza="+shellwords.Quote(c.name))
	toolPatch, _ = json.Marshal(map[string]any{"postgresql": tool}) // it has only strings
	addArchiving(tool, s.Postgres, command, o.Command != "", haveOwn)
	patch, _ = json.Marshal(map[string]any{
		"postgresql": tool, "tanist": map[string]any{"backups": schedulePatch(s.Backups, o)},
	})
	next, _, err := document.Patch(keys.Config.Raw, patch)
	if err == nil {
		err = checkConfigChange(keys, next)
	}
	if err != nil {
		return nil, nil, refuseFor(InvalidOptions, err).hinted("nothing was changed")
	}
	return toolPatch, patch, nil
}

// addArchiving adds to the section postgresql of a patch. Commands that call pgBackRest already
// stay, unless they are to be replaced. The members' own archive_command always stays.
func addArchiving(section map[string]any, pg postgres.Settings, command string, replace, haveOwn bool) {
	parameters := map[string]string{"archive_timeout": cmp.Or(pg.Parameters["archive_timeout"], "60")}
	if pg.Parameters["archive_mode"] != "always" {
		parameters["archive_mode"] = "on"
	}
	if !haveOwn && (replace || archiverOf(pg) != doctor.PgBackRest) {
		parameters["archive_command"] = pgbackrest.ArchiveCommand(command)
	}
	section["parameters"] = parameters
	if replace || !strings.Contains(pg.RecoveryConf["restore_command"], "pgbackrest") {
		section["recovery_conf"] = map[string]string{"restore_command": pgbackrest.RestoreCommand(command)}
	}
}

// schedulePatch is the section tanist.backups of a patch.
func schedulePatch(current ha.BackupSettings, o SetUpBackupsOptions) map[string]string {
	if !current.HasSchedule() {
		o.Incremental = cmp.Or(o.Incremental, "0 1 * * 1-6")
		o.Full, o.Verify = cmp.Or(o.Full, "0 1 * * 0"), cmp.Or(o.Verify, "0 4 * * 0")
	}
	patch := map[string]string{"full": o.Full, "incremental": o.Incremental, "verify": o.Verify, "timezone": o.Timezone}
	maps.DeleteFunc(patch, func(_, value string) bool { return value == "" })
	return patch
}

// patchQuietly changes the dynamic configuration as one step of several.
func (c *Cluster) patchQuietly(ctx context.Context, patch []byte, report reporter) error {
	return c.EditConfig(ctx, EditConfigOptions{Patch: patch, Progress: func(p Progress) {
		if p.Kind != Done && p.Kind != Skipped {
			report.send(p)
		}
	}})
}

// prepareStanza checks that each member can use the repository, before archiving is turned on: WAL
// would pile up on the primary, and a restore_command that cannot be run stops a standby.
func (c *Cluster) prepareStanza(ctx context.Context, toolPatch []byte, report reporter) error {
	if err := c.patchQuietly(ctx, toolPatch, report); err != nil {
		return err
	}
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	leader, standbys := splitLeader(keys, keys.Members)
	for _, m := range slices.Concat(leader, standbys) {
		report.printf(Step, m.Name, "%s: preparing the stanza", m.Name)
		isReady := func(body []byte) bool { return strings.Contains(string(body), `"stanza"`) }
		endpoint := requestKey{command: "stanza", name: "backup"}
		if err := c.askAgent(ctx, m, endpoint, http.MethodPost, "", nil, isReady); err != nil {
			return err
		}
	}
	return nil
}

// takeFirstBackup turns archiving on, and takes the backup that proves it.
func (c *Cluster) takeFirstBackup(
	ctx context.Context, keys dcs.Cluster, patch []byte, report reporter,
) (run dcs.BackupRun, err error) {
	if err = c.patchQuietly(ctx, patch, report); err == nil {
		report.printf(Done, "", "archiving and the schedule are configured")
		err = c.restartForArchiving(ctx, report)
	}
	if err != nil {
		return run, setupFailed("set up the archive", err)
	}
	// pgBackRest takes a full backup nevertheless if the repository has none.
	o := BackUpOptions{Incremental: schedule.RecordOf(&keys).Full.Success.ID != "", Progress: report}
	if run, err = c.BackUp(ctx, o); err != nil {
		return run, setupFailed("take the first backup", err)
	}
	report.printf(Done, run.Member, "%s", strings.TrimSpace(run.Kind.Noun()+" "+run.Label))
	return run, nil
}

// restartForArchiving restarts only the members on which archive_mode is not in effect yet.
func (c *Cluster) restartForArchiving(ctx context.Context, report reporter) error {
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	o := RestartOptions{Pending: true, Rolling: len(handover.Eligible(keys)) > 0, Progress: report}
	for name, a := range c.askPending(ctx, keys.Members, pendingTimeout) {
		if _, isPending := a.changes["archive_mode"]; isPending || a.problem != nil {
			o.Members = append(o.Members, name)
		}
	}
	if slices.Sort(o.Members); len(o.Members) == 0 {
		return nil
	}
	return c.Restart(ctx, o)
}
