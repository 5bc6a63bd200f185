package slots

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Install puts the states of logical slots, by name, where a server that is down reads them at its start. Slots of names that somebody else
// has made stay. stale means that the other slots in names date from when this server was primary, and the new primary does not know them:
// they are removed, as they would retain WAL forever.
func (k *Keeper) Install(names []string, states map[string][]byte, stale bool) error {
	var errs []error
	for _, name := range names {
		if !postgres.ValidSlotName(name) {
			continue
		}
		dir := filepath.Join(k.Server.Data.Path, "pg_replslot", name)
		_, ours := k.Made(name)
		state, copied := states[name]
		switch {
		case disk.Exists(dir) && !ours:
		case copied:
			errs = append(errs, k.install(name, dir, state))
		case stale:
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(errs...)
}

func (k *Keeper) install(name, dir string, state []byte) error {
	if err := k.remember(nil, []string{named + name}); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := disk.Write(filepath.Join(dir, "state"), state, 0o600); err != nil {
		return errors.Join(fmt.Errorf("copy slot %s: %w", name, err), os.RemoveAll(dir)) // PostgreSQL does not start over a slot without a state
	}
	return disk.SyncFolder(filepath.Dir(dir))
}
