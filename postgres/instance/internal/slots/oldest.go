package slots

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// restartAt is the place of restart_lsn in a slot's state file, in all supported majors.
const restartAt = 96

// OldestRestart returns the position from which the slots of a stopped server keep WAL. Without
// such a slot it is the highest position.
func OldestRestart(d *datadir.Dir) (postgres.LSN, error) {
	dir := filepath.Join(d.Path, "pg_replslot")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0, fmt.Errorf("list the replication slots: %w", err)
	}
	oldest := postgres.LSN(math.MaxUint64)
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		state, err := os.ReadFile(filepath.Join(dir, e.Name(), "state"))
		switch {
		case errors.Is(err, fs.ErrNotExist): // it was being made or dropped
			continue
		case err != nil:
			return 0, fmt.Errorf("read the slot %s: %w", e.Name(), err)
		case len(state) < restartAt+8 || binary.NativeEndian.Uint32(state[versionAt:]) > stateVersion:
			return 0, fmt.Errorf("the state of the slot %s has an unknown format", e.Name())
		}
		if restart := postgres.LSN(binary.NativeEndian.Uint64(state[restartAt:])); restart != 0 {
			oldest = min(oldest, restart)
		}
	}
	return oldest, nil
}
