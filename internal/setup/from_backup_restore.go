package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
)

// restore has the running agent restore the backup, unless an earlier run has committed that.
func (r *rebuilder) restore(ctx context.Context, w *watcher) error {
	hasData := false
	err := r.await(ctx, func(ctx context.Context) (observation, error) {
		keys, errKeys := w.cluster.Keys(ctx)
		st, err := w.rest.ForMember(w.cfg.Name).Status(ctx, w.cfg.APIURL())
		hasData = keys.Reserved.Timeline != 0 || binaries.OfData(w.cfg.PostgreSQL.DataDir) != 0
		isUp := errKeys == nil && err == nil && !st.TanistNoStore && keys.Member(w.cfg.Name) != nil
		return observation{isDone: isUp, text: "waiting for the agent"}, nil
	})
	switch {
	case err != nil:
	case hasData:
		r.printf("the cluster already has its data, so nothing is restored")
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
	o := operate.RebuildOptions{
		SystemID: r.found.SystemID, Target: r.Target, ArchiveEnd: r.found.End.LSN, HighestTimeline: r.found.Highest,
		Tool: toolConfig(r.stanza(w.cfg)), Defaults: w.cfg.Bootstrap.DCS, Copy: r.Copy, AssumeStopped: r.AssumeStopped,
		Memory: r.memory(ctx),
	}
	o.Target.Backup, o.Target.Timeline = r.found.Backup.Label, r.found.End.Timeline
	var warnings []string // they belong next to the question
	o.Progress = func(p operate.Progress) {
		if p.Kind == operate.Warning {
			warnings = append(warnings, p.String())
		} else {
			r.printf("  %s", p)
		}
	}
	o.Confirm = func(data operate.RestoredCopy, settings []byte) error {
		if err := r.awaitQuietArchive(ctx, w.cfg, settings); err != nil {
			return err
		}
		r.show(data, settings)
		r.warn(slices.Concat(r.found.Warnings, data.ToolWarnings, data.Warnings, warnings, r.standingWarnings(w.cfg)))
		warnings = nil
		return r.ask(ctx, w.cfg, data, settings)
	}
	err := w.cluster.Rebuild(ctx, o)
	if r.warn(warnings); err != nil {
		r.printf("The agent keeps running. Repeat the command to continue.")
	}
	return err
}

// toolConfig is the dynamic configuration with which the agent reads the repository.
func toolConfig(words []string) []byte {
	type section struct {
		Tool     string            `json:"backup_tool"`
		Command  string            `json:"backup_tool_command,omitempty"`
		Recovery map[string]string `json:"recovery_conf"`
	}
	command := words[0] + " " + shellwords.Quote(words[1])
	get := strings.ReplaceAll(command, "%", "%%") + ` archive-get %f "%p"`
	raw, _ := json.Marshal(map[string]section{ // it has only strings
		"postgresql": {"pgbackrest", command, map[string]string{"restore_command": get}},
	})
	return raw
}

func (r *rebuilder) ask(ctx context.Context, cfg *config.Config, data operate.RestoredCopy, settings []byte) error {
	hasTarget := !r.Target.Time.IsZero() || r.Target.LSN != 0 || r.Target.Name != ""
	switch {
	case r.Confirm != nil:
		if err := r.Confirm(data, settings); err != nil {
			return err
		}
		return r.checkArchiveUnchanged(ctx, cfg)
	case hasTarget && len(data.Warnings) > 0:
		return refuse("choose another target, or leave out --force and confirm this one", "the data are incomplete")
	case !hasTarget && !r.Copy && len(r.found.Warnings) > 0:
		return refuse("correct that, or leave out --force and confirm these data",
			"newer commits may have been archived: %s", strings.Join(r.found.Warnings, "; "))
	}
	return nil
}

// awaitQuietArchive lets archive_timeout pass since the last segment. A restore can be faster than
// a living cluster archives.
func (r *rebuilder) awaitQuietArchive(ctx context.Context, cfg *config.Config, settings []byte) error {
	const longest, margin = 5 * time.Minute, 5 * time.Second
	seconds, _ := postgres.ParseInt(document.ClusterParameters(settings, "parameters")["archive_timeout"], "s")
	interval := min(time.Duration(seconds)*time.Second, longest) + margin
	if left := interval - max(time.Since(r.found.LastWrite), 0); left > 0 && !r.Copy {
		r.printf("  watching the archive for %v, because it was written a moment ago", left.Round(time.Second))
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(left):
		}
	}
	return r.checkArchiveUnchanged(ctx, cfg)
}

func (r *rebuilder) checkArchiveUnchanged(ctx context.Context, cfg *config.Config) error {
	if r.Copy {
		return nil
	}
	now, err := r.survey(ctx, cfg)
	if err == nil && (now.LastSegment != r.found.LastSegment || now.Highest != r.found.Highest) {
		return refuse("a second cluster would cause split brain: find that server, and switch it off; for a staging "+
			"cluster, use --copy-of", "the former cluster is still archiving: %s arrived at %s", now.LastSegment,
			restore.FormatTime(now.LastWrite))
	}
	return err
}

func (r *rebuilder) show(data operate.RestoredCopy, settings []byte) {
	r.printf("\nSettings, as of the backup at %s:", restore.FormatTime(r.found.Backup.Ended()))
	root, _ := document.DecodeObject(settings) // Rebuild has encoded it
	r.showSetting(nil, root)
	last := "none since the backup"
	if !data.LastCommit.IsZero() {
		last = restore.FormatTime(data.LastCommit)
	}
	r.printf("Restored in %v\n  last commit:   %s\n  last archived: %s", data.Took.Round(100*time.Millisecond), last,
		restore.FormatTime(r.found.LastWrite))
	for _, check := range data.Checks {
		r.printf("  checks:        %s", check)
	}
}

// showSetting prints a part of a JSON document without its secrets, a line for each value.
func (r *rebuilder) showSetting(path []string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for _, key := range document.SortedKeys(v) {
			r.showSetting(append(slices.Clip(path), key), v[key])
		}
	case []any:
		for _, item := range v {
			r.showSetting(path, item)
		}
	default:
		r.printf("  %s: %s", strings.Join(path, "."), redact.Setting(path[len(path)-1], fmt.Sprint(v)))
	}
}

func (r *rebuilder) warn(all []string) {
	for _, text := range all {
		r.printf("Warning: %s", text)
	}
}

// standingWarnings apply whatever the backup has.
func (r *rebuilder) standingWarnings(cfg *config.Config) []string {
	all := []string{"settings that changed after the backup are lost, access rules included, and so are those in the " +
		"members' own files; check that pg_hba admits the new hosts, and replication by the role " +
		cfg.PostgreSQL.Authentication.Replication.Username}
	if r.Credentials == "" {
		all = append(all, "clients need the new CA certificate (tanistctl certificate), and the superuser and the "+
			"replication role get the passwords in "+r.File)
	}
	if r.Copy {
		return append(all, "all other roles keep the passwords that they have in the source")
	}
	return append(all, "nothing can fence the former cluster, and a quiet archive does not prove that it is down: a "+
		"former host that comes back causes split brain")
}

// concludeRestore names the last step. It also lets a replacement archive again if the backup is
// from before a major upgrade.
func (r *rebuilder) concludeRestore(ctx context.Context, w *watcher) error {
	keys, err := w.cluster.Keys(ctx)
	if err != nil || keys.UnfinishedSwitch() != "restore" {
		return err
	}
	if r.Copy { // it must not write to the stanza
		r.printf("The last restore is not finished. Check the data, and run: sudo tanistctl restore --finish")
		return nil
	}
	stanza := r.stanza(w.cfg)
	if err := r.owner.do(func() error {
		isNeeded, err := stanza.NeedsUpgrade(ctx, keys.Initialize.SystemID)
		if isNeeded {
			_, err = stanza.Run(ctx, "stanza-upgrade")
		}
		return err
	}); err != nil {
		return refuse("repeat the command", "the cluster is running, but may be unable to archive its WAL: %w", err)
	}
	r.printf("The cluster expires no backup until you have checked the data, and run: sudo tanistctl restore --finish")
	return nil
}
