//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// newMachine builds or finds the programs. remove deletes what was made, also after an error.
func newMachine(ctx context.Context, o options) (m setups.Machine, remove func(), err error) {
	var made []testcluster.Programs
	remove = func() {
		for _, p := range made {
			p.Remove()
		}
	}
	keep := func(p testcluster.Programs, err error) (testcluster.Programs, error) {
		made = append(made, p)
		return p, err
	}
	m = setups.Machine{
		Patience:     o.patience,
		PgBackRest:   os.Getenv("PGBACKREST"),
		Predecessors: map[string]testcluster.Programs{},
	}
	if m.Postgres, err = installedPostgres(); err != nil {
		return m, remove, err
	}
	m.Programs, err = keep(testcluster.Build(ctx))
	if err == nil && o.programs != "" {
		m.Programs, err = keep(m.Programs.Replace(o.programs))
	}
	if err == nil && o.patroni != "" {
		m.Predecessors["patroni"], err = keep(m.Programs.Patroni(o.patroni))
	}
	for _, dir := range filepath.SplitList(o.releases) {
		if err == nil {
			m.Predecessors[filepath.Base(dir)], err = keep(m.Programs.Replace(dir))
		}
	}
	return m, remove, err
}

func installedPostgres() ([]setups.Postgres, error) {
	if dirs := filepath.SplitList(os.Getenv("PG_BINS")); len(dirs) > 0 {
		return setups.PostgresIn(dirs)
	}
	dir, err := testcluster.FindPostgres()
	if err != nil {
		return nil, err
	}
	return setups.PostgresIn([]string{dir})
}

// checksum names the programs under test.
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

// available returns the traits that the machine can play, and a sentence for each of the others.
func available(m setups.Machine, wanted []setups.Trait) (traits []setups.Trait, leftOut []string) {
	for _, t := range wanted {
		if err := t.Missing(m); err != nil {
			leftOut = append(leftOut, fmt.Sprintf("%s with any trait: %v", t.Name, err))
		} else {
			traits = append(traits, t)
		}
	}
	return traits, leftOut
}
