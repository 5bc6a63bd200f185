package replica

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Recover carries out TaskRecover. A server that shut down cleanly needs no recovery.
func (c *Copier) Recover(ctx context.Context) error {
	control, err := c.Server.PrepareOffline(ctx)
	if err != nil {
		return err
	}
	isShutDown := control.State == postgres.ControlShutDown || control.State == postgres.ControlShutDownInRecovery
	// pg_rewind alone can do without local WAL: it reads the archive, and copies the leader's.
	if err := c.Data.CheckWhole(control, !isShutDown); err != nil {
		return err
	}
	if err := c.Data.CheckConsistent(control); err != nil || isShutDown {
		return err
	}
	return c.recoverSingle(ctx, control)
}

// LeaveMinimalWAL prepares a primary that last ran with wal_level=minimal for a start as a standby,
// which PostgreSQL would refuse. A run in single-user mode records our level, and admits no client.
// No standby can have replayed WAL of that level. It returns the new pg_control.
func (c *Copier) LeaveMinimalWAL(ctx context.Context, control *postgres.Control) (*postgres.Control, error) {
	// A standby that has met such WAL has that level too, and lacks what was not logged.
	isStandby := control.State == postgres.ControlArchiveRecovery || control.State == postgres.ControlShutDownInRecovery
	if isStandby || c.Data.IsRestored() || !c.Data.HasMinimalWAL(ctx, control) {
		return control, nil
	}
	c.Log.Info("the server last ran with wal_level=minimal: raising that in single-user mode")
	if err := c.recoverSingle(ctx, control); err != nil {
		return nil, fmt.Errorf("raise wal_level from minimal: %w", err)
	}
	return c.Data.ReadControl(ctx)
}

// refuseRewind fails the rewind of a copy that was never consistent. Only its source could have
// completed it, and that server no longer leads. A copy that the agent made has no rows of its own,
// so it is treated as interrupted. Data that the agent did not create are left to the operator.
func (c *Copier) refuseRewind(u *postgres.Upstream, why error) error {
	m, err := c.Data.ReadMarker()
	if err != nil {
		return errors.Join(why, err)
	}
	if m == nil || c.Data.CheckMarkerMatches() != nil {
		return fmt.Errorf("rewind to %s: %w (hint: the data directory was not created here, "+
			"so it is left unchanged: reinitialize this member)", u.Name, why)
	}
	return errors.Join(
		c.logRewindFailure(fmt.Errorf("rewind to %s: %w, so it must be reinitialized", u.Name, why)),
		c.Data.WriteMarker(datadir.Marker{Work: m.Work}),
	)
}

// Rewind carries out TaskRewind: crash recovery first if pg_control asks for it, then pg_rewind.
// pg_rewind reads restore_command from the data directory's configuration. A former primary has
// none there, so Rewind writes the configuration that the standby will have.
func (c *Copier) Rewind(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	u := t.Upstream
	if u == nil {
		return errors.New("no upstream is specified")
	}
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: "crash recovery in single-user mode, if needed"})
	if err := c.Recover(ctx); errors.Is(err, datadir.ErrNeverConsistent) {
		return c.refuseRewind(u, err)
	} else if err != nil {
		return err
	}
	if err := c.Roles.WritePassFile(u.Host, u.Port); err != nil {
		return err
	}
	before, err := c.Data.ReadControl(ctx)
	if err != nil {
		return err
	}
	if !before.Checksums && c.hasChecksums(ctx, u) {
		return fmt.Errorf("rewind to %s: %w (hint: reinitialize this member; "+
			"or stop its agent and server, and run pg_checksums --enable)", u.Name, errLacksChecksums)
	}
	stream := conf.Following(u, c.Roles.PrimaryConninfo(u))
	stream.Archive = t.OwnArchive
	if err := c.Conf.AsStandby(stream); err != nil {
		return err
	}
	c.Discarded.Keep(ctx, t.Lineage, phase)
	if t.FromStandby {
		reportStep(phase, "waiting for a checkpoint of the source")
		if err := c.checkpointSource(ctx, u); err != nil {
			c.Log.Info("no checkpoint on the source: pg_rewind may not see its timeline before the next one",
				"upstream", u.Name, "error", err)
		}
	}
	noteLeftovers := c.Data.HoldLeftovers(ctx)
	if err = c.runRewind(ctx, t, before, phase); err == nil {
		noteLeftovers()
	}
	return err
}

// errLacksChecksums is a case that pg_rewind does not check. It copies the source's pg_control, and
// then each page that it has not copied fails its checksum. The other way round, the checksums are
// only turned off.
var errLacksChecksums = errors.New("the source has data checksums, and this member's pages have none")

// hasChecksums is false if u does not answer. pg_rewind then says why, or checkRewound finds out.
func (c *Copier) hasChecksums(ctx context.Context, u *postgres.Upstream) bool {
	ctx, cancel := context.WithTimeout(ctx, sourceQueryTimeout)
	defer cancel()
	conn, err := c.Roles.OpenSource(ctx, u)
	if err != nil {
		return false
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx, "SELECT 1 WHERE pg_catalog.current_setting('data_checksums') = 'on'")
	return err == nil && len(rows) > 0
}

// checkRewound rejects a result of pg_rewind that must not be started.
func (c *Copier) checkRewound(ctx context.Context, before, after *postgres.Control) error {
	switch {
	case after.Checksums && !before.Checksums:
		return errLacksChecksums
	case before.Checksums && !after.Checksums:
		c.Log.Warn("the rewind has turned data checksums off, because its source has none")
	}
	return c.Data.CheckRewound(after, func() bool { return c.Conf.MayRestore(ctx) })
}

// checkpointTimeout bounds the wait for a checkpoint on the source of a rewind.
const checkpointTimeout = time.Minute

// checkpointSource brings the timeline in the source's pg_control up to date: before version 16,
// pg_rewind goes by the last checkpoint. The leader of an ordinary cluster makes one by itself
// after its promotion.
func (c *Copier) checkpointSource(ctx context.Context, u *postgres.Upstream) error {
	if c.Data.Major() >= 16 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkpointTimeout)
	defer cancel()
	conn, err := c.Roles.OpenSource(ctx, u)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	return conn.Exec(ctx, "CHECKPOINT")
}

// recoverSingle runs crash recovery in single-user mode, where no client can connect, because
// pg_rewind needs a clean shutdown. A failing archive_command keeps the unarchived WAL from being
// removed.
func (c *Copier) recoverSingle(ctx context.Context, control *postgres.Control) error {
	s, _ := c.Conf.Current()
	if err := c.Conf.WriteRole(nil); err != nil {
		return err
	}
	if err := c.Data.Remove("standby.signal", "recovery.signal", "postmaster.pid"); err != nil {
		return err
	}
	c.Conf.MakeStatsFolder(ctx)
	c.Data.NoteRecovery(ctx, control)
	args := append([]string{"--single"}, c.Conf.ServerArguments(s, control, false)...)
	for name, least := range control.SharedMemory() {
		args = append(args, "--"+name+"="+strconv.Itoa(least))
	}
	// pg_rewind reads the WAL since the last common checkpoint, which this run would remove.
	args = append(args, "--wal_keep_size=1TB")
	args = append(args, "--archive_mode=on", "--session_preload_libraries=", "--local_preload_libraries=",
		process.SingleMark, "template1")
	cmd := program.Command{
		Path: c.Data.Programs.Path(program.Postgres),
		Args: args,
		Env:  program.Environment("LC_ALL=C"),
		Dir:  c.Data.Path,
	}
	err := cmd.Run(ctx)
	// Whatever happened, the next start must not come up writable by itself.
	if err := errors.Join(err, c.Data.Touch("standby.signal")); err != nil {
		return fmt.Errorf("crash recovery: %w", err)
	}
	return nil
}

// beginRewind writes the marker, and returns the files to put back after pg_rewind.
func (c *Copier) beginRewind(ctx context.Context) (datadir.Local, error) {
	c.KeepLocal(ctx)
	local, err := c.Data.ReadLocal()
	if err != nil {
		return local, err
	}
	if err := c.Data.WriteMarker(datadir.Marker{Work: postgres.TaskRewind}); err != nil {
		return local, err
	}
	if err := c.Data.MakeLocalWritable(local); err != nil {
		c.Log.Warn("could not make the TLS files in the data directory writable for pg_rewind", "error", err)
	}
	return local, nil
}

// runRewind runs pg_rewind. Once it has begun to change files, an interruption leaves a directory
// that must not be started: the marker says so.
func (c *Copier) runRewind(
	ctx context.Context, t postgres.Task, before *postgres.Control, phase func(postgres.Phase),
) error {
	u := t.Upstream
	reportStep(phase, "finding the last common checkpoint")
	held := c.Data.HoldForRewind(ctx, before, t.Lineage)
	defer held.Close()
	local, err := c.beginRewind(ctx)
	if err != nil {
		return err
	}
	begun, err := c.rewindAs(ctx, c.Roles.Rewind, t, phase)
	if err != nil && !begun && c.Roles.RewindNeedsSuperuser(ctx, u) {
		c.Log.Info("the source has connections left only for a superuser: pg_rewind connects as the superuser",
			"upstream", u.Name, "role", c.Roles.Superuser.Username)
		refused := err
		if begun, err = c.rewindAs(ctx, c.Roles.Superuser, t, phase); err != nil && !begun {
			err = fmt.Errorf("%w; as the superuser: %w", refused, err)
		}
	}
	err = errors.Join(err, c.Data.RestoreLocal(local))
	if err != nil {
		if advice := c.Hints.Rewind(err.Error()); advice != "" {
			err = fmt.Errorf("%w (hint: %s)", err, advice)
		}
	}
	switch {
	case err == nil:
		phase(postgres.Phase{Name: postgres.PhaseCopied})
		c.Data.PutLogsBack(true)
		return c.finishRewind(ctx, u, before, held, phase)
	case !begun:
		c.Data.PutLogsBack(false)
		return errors.Join(fmt.Errorf("rewind to %s: %w", u.Name, err), c.Data.RemoveMarker())
	}
	return c.logRewindFailure(fmt.Errorf("rewind to %s was interrupted while it changed files, "+
		"so this copy must be reinitialized: %w", u.Name, err))
}

// finishRewind turns the result of pg_rewind into a standby of u that can be started.
func (c *Copier) finishRewind(
	ctx context.Context, u *postgres.Upstream, before *postgres.Control, held *datadir.HeldWAL,
	phase func(postgres.Phase),
) error {
	// The configuration came from the source, too.
	if err := c.Conf.AdoptCopy(); err != nil {
		return err
	}
	if err := errors.Join(
		c.restoreLocal(), // again, as AdoptCopy takes the accepted lines of pg_hba.conf for the source's
		c.Data.Remove("recovery.signal", "postmaster.pid"),
		c.Conf.AsStandby(conf.Following(u, c.Roles.PrimaryConninfo(u))),
	); err != nil {
		return err
	}
	control, err := c.Data.ReadControl(ctx)
	if err != nil {
		return err
	}
	reportStep(phase, "restoring the WAL since the last common checkpoint")
	if count, err := c.Data.PutBackWAL(ctx, control, held); err != nil { // the archive may have the rest
		c.Log.Warn("could not restore the WAL that pg_rewind has deleted", "error", err)
	} else if count > 0 {
		c.Log.Info("restored WAL that pg_rewind has deleted, and that recovery needs", "segments", count)
	}
	if err := c.checkRewound(ctx, before, control); err != nil {
		return c.logRewindFailure(fmt.Errorf("rewind to %s: %w, so this copy must be reinitialized", u.Name, err))
	}
	reportStep(phase, "flushing the data to disk")
	if err := c.Data.Sync(); err != nil {
		return err
	}
	if err := c.Data.WriteMarker(datadir.Marker{Work: postgres.TaskRewind, Whole: true}); err != nil {
		return err
	}
	if err := c.advanceSource(ctx, u, control.MinRecoveryEnd); err != nil {
		c.Log.Warn("this standby may not accept connections until its source writes more WAL", "error", err)
	}
	return nil
}

// advanceSource commits an empty transaction on u if no record may end at the minimum recovery
// point. pg_rewind takes the source's insert position for it, which is behind the header of an
// empty page after a WAL switch. With an idle source, the standby would never become consistent.
func (c *Copier) advanceSource(ctx context.Context, u *postgres.Upstream, minRecovery postgres.LSN) error {
	const smallestPage, longestHeader = 1024, 40
	if minRecovery%smallestPage > longestHeader {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sourceQueryTimeout)
	defer cancel()
	conn, err := c.Roles.OpenSource(ctx, u)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	return conn.Exec(ctx, "SET synchronous_commit = local; "+
		"SELECT pg_catalog.pg_current_xact_id() WHERE NOT pg_catalog.pg_is_in_recovery()")
}

// rewindAs runs pg_rewind once, and reports whether it has begun to change files.
func (c *Copier) rewindAs(
	ctx context.Context, as session.Role, t postgres.Task, phase func(postgres.Phase),
) (begun bool, err error) {
	progress := progressMeter{work: "rewind", phase: phase}
	reportStep(phase, "pg_rewind connects to the source")
	cmd := program.Command{
		Path: c.Data.Programs.Path(program.Rewind), Args: c.rewindArguments(ctx, as, t),
		Env: append(c.Roles.ToolEnvironment(), "PGOPTIONS="+c.Roles.RewindOptions(as)),
		Dir: c.Data.Path, // restore_command may name files relative to it, as it does for the server
		Line: func(line string) {
			// The last line before the first change (PostgreSQL source, pg_rewind.c); LC_ALL=C
			// keeps it English.
			begun = begun || strings.Contains(strings.ToLower(line), "need to copy")
			progress.read(line, time.Now())
		},
		Progress: progressLine,
	}
	err = cmd.Run(ctx)
	return begun, err
}

// logRewindFailure logs why a rewind left data that cannot be started. The clone that follows would
// not show the reason.
func (c *Copier) logRewindFailure(err error) error {
	c.Log.Error("the rewind failed", "error", err)
	return err
}

func (c *Copier) rewindArguments(ctx context.Context, as session.Role, t postgres.Task) []string {
	source := c.Roles.CopyConninfo(as, t.Upstream, c.Roles.Database)
	if !t.FromStandby {
		source["target_session_attrs"] = "read-write"
	}
	args := []string{
		"--target-pgdata=" + c.Data.Path, "--source-server=" + source.Format(),
		"--progress", "--no-ensure-shutdown", "--no-sync",
	}
	s, _ := c.Conf.Current()
	args = append(args, s.Rewind...)
	file := c.Conf.MainFile()
	inPlace := file == filepath.Join(c.Data.Path, "postgresql.conf")
	switch archive, err := c.Conf.QuerySetting(ctx, "restore_command"); {
	case err != nil:
		c.Log.Warn("pg_rewind cannot fetch WAL from the archive: "+
			"could not read restore_command from the configuration", "error", err)
	case archive == "":
	case c.Data.Major() >= 15:
		args = append(args, "--restore-target-wal", "--config-file="+file)
	case inPlace:
		args = append(args, "--restore-target-wal")
	default:
		c.Log.Warn("pg_rewind cannot fetch WAL from the archive: "+
			"before version 15 it finds the configuration in the data directory only", "config", file)
	}
	return args
}
