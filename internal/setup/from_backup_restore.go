package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
)

// restore has the running agent restore the backup, unless an earlier run has committed that.
func (r *rebuilder) restore(ctx context.Context, w *watcher) error {
	var hadData, hasData, isAlone bool
	err := r.await(ctx, func(ctx context.Context) (observation, error) {
		keys, errKeys := w.cluster.Keys(ctx)
		st, err := w.rest.ForMember(w.cfg.Name).Status(ctx, w.cfg.APIURL())
		hadData, hasData = keys.Reserved.Timeline != 0, binaries.OfData(w.cfg.PostgreSQL.DataDir) != 0
		isAlone = len(keys.Members) == 1 && keys.Status.Optime != 0 // a primary has run, so no switch is under way
		isUp := errKeys == nil && err == nil && !st.TanistNoStore && keys.Member(w.cfg.Name) != nil
		return observation{isDone: isUp, text: "waiting for the agent"}, nil
	})
	switch {
	case err != nil:
	case hadData && isAlone && isAbsent(w.cfg.PostgreSQL.DataDir+"/global"):
		err = refuse(r.startOverHint(w.cfg)+unlessOthersRun,
			"the cluster has already had its data, but %s no longer has them", w.cfg.PostgreSQL.DataDir)
	case hadData || hasData:
		r.printf("the cluster already has its data, so nothing is restored")
		if r.Copy {
			r.printf("note: %s", r.startOverHint(w.cfg))
		}
	default:
		err = r.rebuild(ctx, w)
	}
	if err == nil {
		err = r.await(ctx, w.server)
	}
	if err != nil {
		return err
	}
	return r.concludeRestore(ctx, w)
}

func (r *rebuilder) rebuild(ctx context.Context, w *watcher) error {
	if r.found == nil {
		if err := r.findBackup(ctx, w.cfg); err != nil {
			return err
		}
	}
	o, warnings := r.options(ctx, w.cfg) // the warnings belong next to the question
	o.Progress = func(p operate.Progress) {
		if p.Kind == operate.Warning {
			warnings = append(warnings, p.String())
		} else {
			r.printf("  %s", p)
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopWatching := r.watchArchive(ctx, w.cfg, cancel)
	defer stopWatching()
	o.Confirm = func(data operate.RestoredCopy, settings []byte) error {
		stopWatching()
		if err := r.awaitQuietArchive(ctx, w.cfg, settings, data.Reused); err != nil {
			return err
		}
		r.show(data, settings)
		r.warn(slices.Concat(r.found.Warnings, r.leftOut(data), data.ToolWarnings, data.Warnings, warnings,
			r.standingWarnings(w.cfg)))
		warnings = nil
		return r.ask(ctx, w.cfg, data, settings)
	}
	err := w.cluster.Rebuild(ctx, o)
	if r.warn(warnings); err != nil {
		r.printf("The agent keeps running. Repeat the command to try again.")
	}
	if _, isAlive := errors.AsType[*stillArchivingError](context.Cause(ctx)); isAlive {
		return context.Cause(ctx)
	}
	return err
}

func (r *rebuilder) options(ctx context.Context, cfg *config.Config) (o operate.RebuildOptions, warnings []string) {
	o = operate.RebuildOptions{
		SystemID: r.found.SystemID, Target: r.Target, HighestTimeline: r.found.Highest,
		Tool: toolConfig(r.stanza(cfg).Command), Defaults: cfg.Bootstrap.DCS, Copy: r.Copy,
		AssumeStopped: r.AssumeStopped, Memory: r.memory(ctx),
	}
	o.Target.Backup, o.Target.Timeline = r.found.Backup.Label, r.found.End.Timeline
	if !r.target().IsSet() || len(r.found.Warnings) == 0 { // else the target may be in WAL that is elsewhere
		o.ArchiveEnd = r.found.End.LSN
	}
	if r.Copy {
		highest, err := r.predecessorsTimeline(ctx, cfg)
		if o.HighestTimeline = max(o.HighestTimeline, highest); err != nil {
			warnings = append(warnings, fmt.Sprintf("if an earlier copy has archived into the stanza %s, do not set "+
				"up backups of this copy there, because that stanza cannot be read: %v", cfg.Scope, err))
		}
	}
	return o, warnings
}

// predecessorsTimeline is the highest one in the copy's own stanza. An earlier copy of the same
// source has the same system identifier, so pgBackRest would mix its WAL with that of this one.
func (r *rebuilder) predecessorsTimeline(ctx context.Context, cfg *config.Config) (postgres.Timeline, error) {
	own, problems, err := r.stanzaNamed(cfg.Scope).Activity(ctx, r.found.SystemID)
	if err == nil && len(problems) > 0 {
		err = errors.New(strings.Join(problems, "; "))
	}
	return own.Highest, err
}

// toolConfig is the dynamic configuration with which the agent reads the repository.
func toolConfig(words []string) []byte {
	type section struct {
		Tool     string            `json:"backup_tool"`
		Command  string            `json:"backup_tool_command,omitempty"`
		Recovery map[string]string `json:"recovery_conf"`
	}
	command := words[0] + " " + shellwords.Quote(words[1])
	raw, _ := json.Marshal(map[string]section{ // it has only strings
		"postgresql": {"pgbackrest", command, map[string]string{"restore_command": pgbackrest.RestoreCommand(command)}},
	})
	return raw
}

// concludeRestore names the last step.
func (r *rebuilder) concludeRestore(ctx context.Context, w *watcher) error {
	keys, err := w.cluster.Keys(ctx)
	if err != nil || keys.UnfinishedSwitch() != "restore" {
		return err
	}
	if r.Copy { // it must not write to the stanza
		r.printf("The last restore is not finished. Check the data, and run: sudo tanistctl restore --finish")
		return nil
	}
	if err := r.prepareArchiving(ctx, r.stanza(w.cfg), keys.Initialize.SystemID); err != nil {
		return refuse("repeat the command", "the cluster is running, but may be unable to archive its WAL: %w", err)
	}
	r.printf("The cluster expires no backup until you have checked the data, and run: sudo tanistctl restore --finish")
	return nil
}

// prepareArchiving lets a replacement archive again if the backup is from before a major upgrade.
// It creates no stanza, because an empty repository may be a volume that is not mounted.
func (r *rebuilder) prepareArchiving(ctx context.Context, stanza pgbackrest.Stanza, systemID string) error {
	info, err := stanza.Info(ctx)
	for _, repo := range info.Repo {
		problem := info.Problem(repo)
		if problem == "" {
			continue
		}
		r.printf("Warning: the cluster cannot archive its WAL, which will fill its disk, because archive-push needs "+
			"all repositories, and %s cannot be used: %s", repo.Name(), problem)
		r.printf("  If %s is lost for good, remove it from pgbackrest.conf, or provide an empty one and run: "+
			"sudo -u postgres %s stanza-create", repo.Name(), strings.Join(stanza.Command, " "))
	}
	if info.NeedsUpgrade(systemID) {
		_, err = stanza.Run(ctx, "stanza-upgrade")
	}
	return err
}
