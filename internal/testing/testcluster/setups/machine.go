//go:build linux

package setups

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Machine is what set-ups are built from.
type Machine struct {
	Programs testcluster.Programs // under test
	Postgres []Postgres           // the first is used unless a trait names a version

	// Predecessors ran a cluster before the programs under test: "patroni", or a release's commit.
	Predecessors map[string]testcluster.Programs
	PgBackRest   string // if empty, pgbackrest from PATH

	// Timeout limits each wait. It is a safety net on a loaded machine, not a measure of speed.
	Timeout time.Duration
	// Report gets a line for each set-up, about the warnings that were exempted.
	Report io.Writer
}

// Postgres is an installed version of PostgreSQL.
type Postgres struct {
	Major  int
	BinDir string
}

// PostgresIn asks the servers in the folders for their versions.
func PostgresIn(binDirs []string) ([]Postgres, error) {
	var all []Postgres
	for _, dir := range binDirs {
		out, err := exec.Command(filepath.Join(dir, "postgres"), "--version").Output()
		if err != nil {
			return nil, fmt.Errorf("ask the server in %s for its version: %w", dir, err)
		}
		major, err := strconv.Atoi(regexp.MustCompile(`\d+`).FindString(string(out)))
		if err != nil {
			return nil, fmt.Errorf("the server in %s has the version %q", dir, out)
		}
		all = append(all, Postgres{major, dir})
	}
	return all, nil
}

func (m Machine) postgres(major int) (Postgres, error) {
	for _, p := range m.Postgres {
		if p.Major == major {
			return p, nil
		}
	}
	return Postgres{}, fmt.Errorf("PostgreSQL %d is not in PG_BINS", major)
}

func needsRoot(Machine) error {
	if os.Getuid() != 0 {
		return errors.New("it needs root")
	}
	return nil
}
