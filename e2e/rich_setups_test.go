//go:build linux

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// richSetups are the share of `make setups` that `make test-all` has time for.
var richSetups = map[string]struct{ traits, operations string }{
	"Debian, TLS and a subscriber": {
		"config-dir-made,tls-common-name,quorum,callbacks,prepared,subscriber,archive",
		"join,switchover,rolling-restart,lost-host,crash,stop,settings",
	},
	"containers, pgBackRest and a delayed standby": {
		"embedetcd,delayed,long-names,linked-dirs,closed-parent,tablespace,hba-includes,synchronous-strict," +
			"remove-data,unlogged,alter-system,slots-adopted,pgbackrest",
		"join,rolling-restart,restart-agents,reinit,pause,restart,settings",
	},
}

func TestRichSetups(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	m := machineWith(t, pgtest.BinDir(t))
	for name, rich := range richSetups {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script := setups.Script{
				Traits:     strings.Split(rich.traits, ","),
				Operations: strings.Split(rich.operations, ","),
			}
			needTraits(t, m, script.Traits)
			logs, m := t.TempDir(), m
			m.Report = t.Output()
			failure, err := setups.Play(t.Context(), m, script, logs)
			if err != nil {
				t.Fatal(err)
			}
			if failure != nil {
				showSavedLogs(t, logs)
				t.Errorf("%s\n%s", script, failure)
			}
		})
	}
}

// machineWith describes this machine, with one version of PostgreSQL.
func machineWith(t *testing.T, binDir string) setups.Machine {
	m := setups.Machine{Programs: builtPrograms(t), PgBackRest: os.Getenv("PGBACKREST"), Timeout: waitTimeout}
	var err error
	if m.Postgres, err = setups.PostgresIn([]string{binDir}); err != nil {
		t.Fatal(err)
	}
	return m
}

func needTraits(t *testing.T, m setups.Machine, names []string) {
	traits, err := setups.TraitsNamed(names)
	if err != nil {
		t.Fatal(err)
	}
	for _, trait := range traits {
		switch err := trait.Missing(m); {
		case errors.Is(err, setups.ErrOldPgBackRest):
			t.Skip(err)
		case err != nil:
			pgtest.Missing(t, trait.Name+": "+err.Error())
		}
	}
}

func showSavedLogs(t *testing.T, dir string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*", "agent.log")) // the pattern is well formed
	for _, file := range files {
		log, err := os.ReadFile(file)
		t.Logf("%s (%v):\n%s", file, err, log[max(0, len(log)-30_000):])
	}
}
