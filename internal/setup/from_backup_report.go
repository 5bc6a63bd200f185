package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/operate"
)

// This file has what the operator reads before the question.

func (r *rebuilder) show(data operate.RestoredCopy, settings []byte) {
	r.printf("\nSettings, as of the backup at %s:", restore.FormatTime(r.found.Backup.Ended()))
	root, _ := document.DecodeObject(settings) // Rebuild has encoded it
	r.showSetting(nil, root)
	last := "none since the backup"
	if !data.LastCommit.IsZero() {
		last = restore.FormatTime(data.LastCommit)
	}
	r.printf("Restored in %v\n  last commit:   %s", data.Took.Round(100*time.Millisecond), last)
	if archived := restore.FormatTime(r.found.LastWrite); r.Copy { // the source goes on archiving during the replay
		r.printf("  last archived: %s, as of the start of this command", archived)
	} else {
		r.printf("  last archived: %s", archived)
	}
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

// leftOut is of no concern if the replay has stopped at an earlier target.
func (r *rebuilder) leftOut(data operate.RestoredCopy) []string {
	if r.target().IsSet() && !r.found.ReachesEnd(data.End.LSN) {
		return nil
	}
	return r.found.LeftOut
}

// standingWarnings apply whatever the backup has.
func (r *rebuilder) standingWarnings(cfg *config.Config) []string {
	all := []string{"settings that changed after the backup are lost, access rules included, and so are those in the " +
		"members' own files; check that pg_hba admits the new hosts, and replication by the role " +
		cfg.PostgreSQL.Authentication.Replication.Username}
	if r.Credentials == "" {
		all = append(all, "clients need the new CA certificate (tanistctl certificate FOLDER), and the superuser and "+
			"the replication role get the passwords in "+r.File)
	}
	if r.Copy {
		return append(all, "all other roles keep the passwords that they have in the source")
	}
	return append(all, "nothing can fence the former cluster, and a quiet archive does not prove that it is down: a "+
		"former host that comes back causes split brain",
		"run this command on ONE host only, and tanist join on the others: two hosts that run it cannot know of each "+
			"other, so both become primaries, and may damage the archive by writing the same timeline")
}
