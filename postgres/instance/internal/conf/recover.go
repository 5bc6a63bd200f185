package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A new cluster may be restored from the backup of another one. Its WAL is replayed up to the
// configured target before any client is admitted.

// restoredMark follows ClosedMark in the pg_hba.conf of such a server.
const restoredMark = "# Made from a backup: it archives nothing until then."

// PrepareRecovery writes the recovery target of a restored server: from own, or, with keep, as the
// restore left it. With neither, the server runs crash recovery.
func (cf *Files) PrepareRecovery(own map[string]string, keep bool) error {
	asStandby, err := disk.Lookup(filepath.Join(cf.Data.Path, "standby.signal")) // which would never end
	if err != nil {
		return err
	}
	if err := cf.Data.Remove("standby.signal"); err != nil {
		return err
	}
	switch {
	case own != nil:
		if err := cf.writeRecovery(own); err != nil {
			return err
		}
	case keep && !asStandby:
		return nil
	case !keep:
		return cf.Data.Remove("recovery.signal") // what belongs to it is taken out as postgresql.conf is written
	}
	return cf.Data.Touch("recovery.signal")
}

// writeRecovery writes recovery settings to postgresql.auto.conf, replacing those that a restore
// tool left there.
func (cf *Files) writeRecovery(own map[string]string) error {
	if _, err := cf.stripAutoConf(recoveryNames); err != nil {
		return err
	}
	return cf.appendRecovery(own)
}

// OverrideRestoreCommand replaces the restore_command of a restored server. WriteRole removes it
// after the recovery, with the other recovery settings.
func (cf *Files) OverrideRestoreCommand(command string) error {
	return cf.appendRecovery(map[string]string{"restore_command": command})
}

func (cf *Files) appendRecovery(own map[string]string) error {
	path := filepath.Join(cf.Data.Path, "postgresql.auto.conf")
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var b strings.Builder
	b.WriteString(strings.TrimRight(string(raw), "\n") + "\n")
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if !slices.Contains(recoveryNames, name) || name == "promote_trigger_file" {
			continue
		}
		line, err := postgres.FormatGUC(name, own[name])
		if err != nil {
			return fmt.Errorf("recovery_conf: %w", err)
		}
		b.WriteString(line + "\n")
	}
	return disk.Write(path, []byte(b.String()), cf.Data.FileMode())
}

// RecoveryArguments are for the command line of a server that is to accept writes once it has
// recovered as far as it should. Until then it accepts no connections, so its settings need not
// match those of the backed-up server. Nor may it delete from the archive.
func (cf *Files) RecoveryArguments() []string {
	return []string{"--hot_standby=off", "--recovery_target_action=promote", "--archive_cleanup_command="}
}

// ensureHBAFile keeps the pg_hba.conf of a restored backup, or creates an empty one.
func (cf *Files) ensureHBAFile() error {
	if exists, err := disk.Lookup(cf.HBAPath()); exists || err != nil {
		return err
	}
	// it was kept outside of the data directory, and is not in the backup
	return disk.Write(cf.HBAPath(), nil, cf.Data.FileMode())
}

// EnableArchiving lets a restored server archive, as it is about to be opened.
func (cf *Files) EnableArchiving() error {
	if !cf.restored.Swap(false) {
		return nil
	}
	err := cf.WriteRole(nil)
	cf.restored.Store(err != nil)
	return err
}
