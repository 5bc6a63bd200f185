package slots

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Install writes the state files of logical slots, by name, for a stopped server to read at its
// start. It leaves existing slots alone that the agent did not create. limit is
// max_replication_slots, or 0 if unknown: PostgreSQL does not start with more slots than that.
func (k *Manager) Install(states map[string][]byte, limit int) error {
	if len(states) == 0 {
		return nil
	}
	folder := filepath.Join(k.Server.Data.Path, "pg_replslot")
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	var errs []error
	count := len(entries)
	for _, name := range slices.Sorted(maps.Keys(states)) {
		dir := filepath.Join(folder, name)
		_, ours := k.CreatedHere(name)
		switch exists := disk.MayExist(dir); {
		case !postgres.ValidSlotName(name), exists && !ours:
			continue
		case !exists && limit > 0 && count >= limit:
			errs = append(errs, fmt.Errorf("copy slot %s: all %d replication slots are in use "+
				"(hint: raise max_replication_slots)", name, limit))
			continue
		case !exists:
			count++
		}
		errs = append(errs, k.install(name, dir, states[name]))
	}
	return errors.Join(errs...)
}

func (k *Manager) install(name, dir string, state []byte) error {
	if err := k.remember(nil, []string{configuredPrefix + name}); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := disk.Write(filepath.Join(dir, "state"), state, 0o600); err != nil {
		// PostgreSQL does not start if a slot has no state file.
		return errors.Join(fmt.Errorf("copy slot %s: %w", name, err), os.RemoveAll(dir))
	}
	return disk.SyncFolder(filepath.Dir(dir))
}
