package operate

import (
	"context"
	"encoding/json"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
)

// undoBackupSetup gives the settings of patch the values that they had before, even if ctx has
// ended.
func (c *Cluster) undoBackupSetup(ctx context.Context, before *dcs.Config, patch []byte, report reporter) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	was, set := postgresSettingsOf(before.Raw), postgresSettingsOf(patch)
	previous, command := before.Raw, set.Parameters["archive_command"]
	var err error
	if command != "" && was.Parameters["archive_command"] == "" {
		// archive_mode lasts until a restart, and without a command the WAL would fill the disk.
		previous, _, err = document.Patch(previous, []byte(`{"postgresql":{"parameters":{"archive_command":"true"}}}`))
	}
	if err == nil {
		err = c.EditConfig(ctx, EditConfigOptions{Patch: reversePatch(previous, patch)})
	}
	switch {
	case err != nil:
		report.printf(Warning, "", "the previous settings could not be put back; check show-config: %v", err)
	case command != "" && command != was.Parameters["archive_command"] && archiverOf(was) == doctor.PgBackRest:
		report.printf(Warning, "", "the previous settings are back; take a backup, because the new archive_command "+
			"may have sent some WAL to another repository")
	case command != "" && archiverOf(was) == doctor.NoArchiver:
		report.printf(Notice, "", "the previous settings are back, with an archive_command that discards the WAL")
	default:
		report.printf(Notice, "", "the previous settings are back")
	}
}

func postgresSettingsOf(raw []byte) postgres.Settings {
	s, _ := ha.Merge(ha.DefaultSettings(), raw) // planBackupSetup has checked it
	return s.Postgres
}

// reversePatch returns the patch that gives the keys of patch their values in old. It leaves
// archive_mode, which would take another restart.
func reversePatch(old, patch json.RawMessage) json.RawMessage {
	var changes, values map[string]json.RawMessage
	if json.Unmarshal(patch, &changes) != nil {
		return old // nil becomes null, which removes the key
	}
	_ = json.Unmarshal(old, &values) // a missing section has no values
	delete(changes, "archive_mode")
	for key, change := range changes {
		changes[key] = reversePatch(values[key], change)
	}
	reversed, _ := json.Marshal(changes) // it has only valid JSON
	return reversed
}
