//go:build linux

package setups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// prepare builds the programs, and returns the directories in PG_BINS.
func prepare(ctx context.Context) (*harness.Env, []string, error) {
	pgBins, first := filepath.SplitList(os.Getenv("PG_BINS")), ""
	if len(pgBins) > 0 {
		first = pgBins[0]
	}
	env, err := harness.Prepare(ctx, first)
	return env, pgBins, err
}

// newMachine describes what is installed, and prepares the programs that the options name.
func newMachine(env *harness.Env, pgBins []string, o options) (m setups.Machine, err error) {
	m = setups.Machine{
		Timeout:      o.waitTimeout,
		PgBackRest:   os.Getenv("PGBACKREST"),
		Predecessors: map[string]testcluster.Programs{},
	}
	if len(pgBins) == 0 {
		pgBins = []string{env.PGBin}
	}
	if m.Postgres, err = setups.PostgresIn(pgBins); err != nil {
		return m, err
	}
	if o.programs != "" {
		if env.Programs, err = env.Release(o.programs); err != nil {
			return m, err
		}
	}
	m.Programs = env.Programs
	if o.patroni != "" {
		if m.Predecessors["patroni"], err = env.Patroni(o.patroni); err != nil {
			return m, err
		}
	}
	for _, dir := range filepath.SplitList(o.releases) {
		if m.Predecessors[filepath.Base(dir)], err = env.Release(dir); err != nil {
			return m, err
		}
	}
	return m, nil
}

// checksum identifies the programs under test.
func checksum(p testcluster.Programs) (string, error) {
	sum := sha256.New()
	for _, file := range []string{p.Tanist(), p.Tanistctl()} {
		program, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		sum.Write(program)
	}
	return fmt.Sprintf("%.4x", sum.Sum(nil)), nil
}

// availableTraits returns the traits that the machine supports, and a reason for each of the
// others.
func availableTraits(m setups.Machine, wanted []setups.Trait) (traits []setups.Trait, leftOut []string) {
	for _, t := range wanted {
		if err := t.Missing(m); err != nil {
			leftOut = append(leftOut, fmt.Sprintf("%s with any trait: %v", t.Name, err))
		} else {
			traits = append(traits, t)
		}
	}
	return traits, leftOut
}
