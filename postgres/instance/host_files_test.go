package instance

import (
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestPrivateSettingsAreInForce(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.ConfigDir = t.TempDir()
	cfg.Settings.Parameters["app.jwt"], cfg.Settings.Parameters["archive_command"] = "hush", "true"
	cfg.Settings.Parameters["archive_mode"] = "on"
	n := newPrimary(t, cfg)
	if info, err := os.Stat(n.conf.Path(".conf")); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("postgresql.conf: %v, %v", info, err)
	}
	s := testSettings(cfg.Settings.Parameters["unix_socket_directories"])
	s.Parameters["app.jwt"], s.Parameters["archive_command"], s.Parameters["archive_mode"] = "new", "true", "on"
	n.configure(s)
	n.eventually("the new value", func(postgres.Observation) bool { return n.sql("SHOW app.jwt") == "new" })
	n.wantDifferences("after the reload", map[string]postgres.Parameter{})
}

// TestDefaultsAreThoseOfTheServer: only what replication and pg_rewind need differs. A cluster
// keeps the max_locks_per_transaction that an earlier release has given it.
func TestDefaultsAreThoseOfTheServer(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		cfg := testConfig(t, binDir, "a")
		cfg.Settings.Controlled, _ = postgres.ControlledValues(nil)
		cfg.Settings.DefaultLocks = true
		n := newPrimary(t, cfg)
		for name := range cfg.Settings.Controlled {
			const differs = "SELECT setting <> boot_val FROM pg_settings WHERE name = "
			isOurs := name == "wal_log_hints" || name == "wal_keep_size"
			if got := n.sql(differs + postgres.QuoteLiteral(name)); (got == "t") != isOurs {
				t.Errorf("%s is %s", name, n.sql("SHOW "+name))
			}
		}
		for _, cfg.Settings.DefaultLocks = range []bool{false, true} {
			n.mustRun(postgres.Task{Kind: postgres.TaskStop})
			n.detach()
			n = newNode(t, cfg)
			n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
			if got := n.sql("SHOW max_locks_per_transaction"); got != "64" {
				t.Errorf("with DefaultLocks %t: %s", cfg.Settings.DefaultLocks, got)
			}
			n.wantDifferences("after a restart", map[string]postgres.Parameter{})
		}
	})
}

func TestMajorUpgradeTakesTheNewDefaults(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg := upgradeConfig(t, v)
		cfg.Settings.Controlled, _ = postgres.ControlledValues(nil)
		cfg.Settings.DefaultLocks, cfg.ConfigDir = true, t.TempDir()
		a := newPrimary(t, cfg)
		a.passCheck(v.request(true))
		stopInOrder(a)
		a.convert(v)
		a.switchToNew()
		a.startAsPrimary()
		got := a.sql("SELECT setting, boot_val FROM pg_settings WHERE name = 'max_locks_per_transaction'")
		if runs, usual, _ := strings.Cut(got, "|"); runs != usual {
			t.Errorf("max_locks_per_transaction is %s, want %s", runs, usual)
		}
	})
}
