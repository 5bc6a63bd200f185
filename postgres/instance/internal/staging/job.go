package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// job is one restore.
type job struct {
	*Stager
	workspace
	restore.Request
	settings       postgres.Settings
	parameters     map[string]string // see memberParameters
	tool           tool
	restoreCommand string
	archive        *fetcher // nil until the backup is restored, and for a server that must not read it
	warnings       *toolWarnings
	control        *postgres.Control // of the backup, before the replay
	result         restore.Result
	// locations are those of the member beside which the copy has its WAL and its tablespaces.
	locations []layout.Location
	// tablespaces are those of the backup, where the tool has put them.
	tablespaces []layout.Location
	// cannotLock means that permissions do not stop the agent, so lockTablespaces has no effect.
	cannotLock bool
	// shortfall is why the replay of a rebuild has ended too early, if it has.
	shortfall *shortfall
}

// newJob makes the checks that need no backup.
func (s *Stager) newJob(ctx context.Context, r restore.Request) (j *job, err error) {
	if err := r.Validate(); err != nil {
		return nil, err
	}
	j = &job{Stager: s, workspace: s.workspace(), Request: r, warnings: &toolWarnings{log: s.Log}}
	j.settings, _ = s.Conf.Current()
	j.parameters = j.memberParameters(ctx)
	if j.tool, err = newTool(j.settings.Backup, s.Conf.Scope); err != nil {
		return nil, err
	}
	if j.restoreCommand, err = s.Conf.RestoreCommand(ctx); j.restoreCommand == "" {
		return nil, errors.Join(errors.New("there is no restore_command to read the WAL archive "+
			"(hint: set postgresql.recovery_conf.restore_command)"), err)
	}
	return j, cmp.Or(j.checkRebuild(), j.chooseLocations(), j.checkAvailable(), j.checkSpace())
}

// step publishes what the job is doing.
func (j *job) step(text string) {
	j.Log.Info("restore: "+text, "id", j.ID)
	j.update(func(st *restore.Status) { st.Step, st.Detail = text, "" })
}

// run does the whole job, and removes its workspace unless that is still needed.
func (j *job) run(ctx context.Context) (restore.Result, error) {
	began, asked := time.Now(), j.Request
	err := j.create()
	if err == nil {
		err = cmp.Or(j.probePermissions(), j.useRecordedLocations(ctx))
	}
	if err != nil {
		return j.result, errors.Join(err, j.remove())
	}
	err = j.protecting(ctx, func(ctx context.Context) error {
		if err := j.restoreBackup(ctx); err != nil {
			return err
		}
		return j.replayAndCheck(ctx, began)
	})
	j.result.Took, j.result.ToolWarnings = time.Since(began), j.warnings.all()
	if j.Rebuild != "" {
		err = j.concludeRebuild(asked, err)
	}
	if err == nil && j.Purpose == restore.Follow {
		return j.result, nil // its copy waits for Branch
	}
	if err = errors.Join(err, j.remove()); err == nil && j.Purpose == restore.Verify {
		if err = j.Cluster.RecordVerified(ctx, j.result); err != nil {
			err = fmt.Errorf("the restore has succeeded, but that could not be recorded: %w", err)
		}
	}
	return j.result, err
}

// protecting runs work, and cancels it before it harms the member's server.
func (j *job) protecting(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go j.protectMember(ctx, cancel)
	if err := work(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// restoreBackup fills the copy, and checks it as far as possible without a server.
func (j *job) restoreBackup(ctx context.Context) (err error) {
	j.step("restoring the backup into " + j.data.Path)
	if err := j.makeTablespaces(); err != nil {
		return fmt.Errorf("create the tablespaces of the copy: %w", err)
	}
	if err := cmp.Or(j.tool.restore(ctx, j), j.server.EndScripts()); err != nil {
		return fmt.Errorf("restore the backup: %w", err)
	}
	if err := j.checkBackup(ctx); err != nil {
		return fmt.Errorf("the backup cannot be used: %w", err)
	}
	if err := cmp.Or(j.readOrigin(), j.placeWAL()); err != nil {
		return err
	}
	if err := j.supplyHistory(ctx); err != nil {
		return fmt.Errorf("copy the timeline history: %w", err)
	}
	if j.archive, err = j.newFetcher(); err != nil {
		return err
	}
	return j.awaitArchive(ctx)
}

// replayAndCheck runs the private server.
func (j *job) replayAndCheck(ctx context.Context, began time.Time) error {
	j.step("replaying WAL")
	if j.Purpose == restore.Lead {
		timeline, err := j.freeTimeline(ctx)
		if err == nil {
			err = j.data.ReserveTimeline(j.Timeline, timeline)
		}
		if err != nil {
			return err
		}
	}
	server, err := j.startServer(ctx)
	if err == nil && j.Rebuild != "" {
		server, err = j.salvageMissedTarget(ctx, server)
	}
	if err != nil {
		return err
	}
	defer server.close()
	if j.Purpose == restore.Follow {
		err = server.awaitShutdown()
	} else {
		err = j.usePromoted(ctx, server, began)
	}
	if err != nil {
		return err
	}
	j.result.SystemID, j.result.Stop = j.control.SystemID, server.log.stopPoint()
	if err := j.unlockTablespaces(); err != nil {
		return err
	}
	if err := j.checkPages(ctx); err != nil {
		return err
	}
	if j.Purpose == restore.Lead {
		return j.finishLeader(ctx)
	}
	return nil
}

// usePromoted works with the private server after its replay, and stops it.
func (j *job) usePromoted(ctx context.Context, server *privateServer, began time.Time) error {
	if err := cmp.Or(server.awaitPromotion(ctx), ctx.Err()); err != nil {
		return err
	}
	if err := j.readResult(ctx, server); err != nil {
		return err
	}
	if j.Purpose == restore.Keep {
		j.result.Conninfo, j.result.Took = server.conninfo(j.Roles.Database).Format(), time.Since(began)
		j.result.ToolWarnings = j.warnings.all()
		j.finish(j.result, nil)
		<-server.ended
		return errors.New("the server of the copy has stopped")
	}
	if j.shortfall == nil {
		j.step("checking the copy")
	} else {
		j.step("the WAL replay has ended too early, at " + j.result.End.LSN.String() + "; checking the copy, so that " +
			"you can still use it")
	}
	if err := j.checkDatabases(ctx, server); err != nil {
		return err
	}
	if j.Purpose == restore.Lead {
		if err := cmp.Or(j.renewRoles(ctx, server), j.detach(ctx, server)); err != nil {
			return err
		}
	}
	return server.stop()
}
