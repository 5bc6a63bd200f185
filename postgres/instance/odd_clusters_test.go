package instance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// oddPath has what shells, patterns, placeholders and lists give a meaning to.
const oddPath = "a $HOME `x` \"q\" 'r' [1] 100%f é,\\b"

// oddTraits each change a configuration, and then fill its server.
var oddTraits = map[string]func(t *testing.T, cfg *Config) (fill func(*node)){
	"path": func(t *testing.T, cfg *Config) func(*node) {
		cfg.DataDir = filepath.Join(t.TempDir(), oddPath, "data")
		return func(*node) {}
	},
	"LATIN1": func(_ *testing.T, cfg *Config) func(*node) {
		cfg.InitDB = []string{"--encoding=LATIN1", "--locale=C"}
		return func(n *node) {
			n.sql(`CREATE ROLE "José"`)
			n.sql(`CREATE DATABASE "café" OWNER "José"`)
			n.sql(`CREATE DATABASE "-host=a ""b' \"`)
		}
	},
	"builtin locale": func(t *testing.T, cfg *Config) func(*node) {
		cfg.InitDB = []string{"--encoding=UTF8", "--locale=C.UTF-8", "--lc-collate=C"}
		if pgtest.Major(t, cfg.BinDir) >= 17 {
			cfg.InitDB = append(cfg.InitDB, "--locale-provider=builtin")
		}
		return func(*node) {}
	},
	"several encodings": func(*testing.T, *Config) func(*node) { return fillWithEncodings },
	"a name in another encoding": func(*testing.T, *Config) func(*node) {
		return func(n *node) {
			n.sql("CREATE DATABASE legacy TEMPLATE template0 ENCODING LATIN1")
			n.tool("psql", "-Xd", "dbname=legacy client_encoding=UTF8", "-c", `CREATE DATABASE "café"`)
		}
	},
	"subscriptions": func(t *testing.T, cfg *Config) func(*node) {
		cfg.Settings.Controlled["max_replication_slots"] = "20"
		if pgtest.Major(t, cfg.BinDir) >= 18 {
			cfg.Settings.Parameters["max_active_replication_origins"] = "20"
		}
		return func(n *node) {
			for i := range oddSubscriptions {
				n.sql(fmt.Sprintf("CREATE SUBSCRIPTION s%d CONNECTION '' PUBLICATION p WITH (connect = false)", i))
			}
			n.sql("SELECT pg_replication_origin_advance(roname, '0/4711') FROM pg_replication_origin")
		}
	},
}

// oddSubscriptions are more than any version allows by default.
const oddSubscriptions = 12

// fillWithEncodings creates tables whose names have no equivalent in UTF8.
func fillWithEncodings(n *node) {
	for encoding, name := range map[string]string{"WIN1252": `\x81`, "SQL_ASCII": `\xff`, "EUC_JP": `\xf5\xa1`} {
		n.sql(fmt.Sprintf(`CREATE DATABASE "%s" TEMPLATE template0 ENCODING '%[1]s'`, encoding))
		n.tool("psql", "-Xd", encoding, "-c", `DO $$ BEGIN EXECUTE format(
			'CREATE TABLE %I (n int) PARTITION BY RANGE (n)', E'`+name+`'); END $$`, "-c", dropColumnOptions)
	}
}

// A minor release may set an option that an earlier one of the next version rejects.
const dropColumnOptions = "UPDATE pg_attribute SET attoptions = NULL WHERE attrelid >= 16384"

const oddDigest = `SELECT count(*), sum(encoding), (SELECT count(*) FROM pg_subscription) FROM pg_database`

func TestMajorUpgradeOfOddClusters(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		for name, trait := range oddTraits {
			t.Run(name, func(t *testing.T) {
				cfg := upgradeConfig(t, v)
				cfg.Settings.Controlled["wal_level"] = "logical"
				fill := trait(t, &cfg)
				a := newPrimary(t, cfg)
				fill(a)
				want := a.sql(oddDigest)
				if name == "a name in another encoding" { // pg_dump cannot write it
					a.wantRefusal(v.request(true), "database caf", "invalid byte sequence")
					return
				}
				if name == "subscriptions" && v.from < 18 && v.to >= 18 {
					a.wantRefusal(v.request(true), "max_active_replication_origins=20")
					s := a.settings()
					s.Parameters = maps.Clone(s.Parameters)
					s.Parameters["max_active_replication_origins"] = "20"
					a.must(a.Configure(t.Context(), s))
				}
				a.passCheck(v.request(true))
				stopInOrder(a)
				a.convert(v)
				a.switchToNew()
				a.startAsPrimary()
				a.must(a.upgrader().Analyze(t.Context(), true, nil))
				if got := a.sql(oddDigest); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	})
}

// pg_upgrade --check accepts such a name, and the upgrade would fail during the downtime.
func TestMajorUpgradeRefusesALineBreakInAName(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		a := newPrimary(t, upgradeConfig(t, v))
		a.sql("CREATE DATABASE \"two\nlines\"")
		a.wantRefusal(v.request(true), `"two\nlines"`, "rename")
	})
}

func TestMajorUpgradePassesWarningsOn(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		a := newPrimary(t, upgradeConfig(t, v))
		warns := v.from == 17 // it is the first with that collation, and 18 has a newer Unicode
		if warns {
			a.sql("CREATE TABLE public.people (name text COLLATE pg_c_utf8)")
			a.sql("CREATE INDEX by_name ON public.people (lower(name))")
			a.sql(dropColumnOptions)
		}
		notes := a.passCheck(v.request(true)).Notes
		stopInOrder(a)
		warnings := a.convert(v).Warnings
		if !slices.Equal(notes, warnings) || (len(warnings) > 0) != warns {
			t.Fatalf("the check has %q, and the upgrade %q", notes, warnings)
		}
		if warns {
			wantError(t, errors.New(warnings[0]), "Unicode", "public.by_name", "REINDEX")
		}
		if disk.SurelyExists(a.upgrader().NewPath() + "/pg_upgrade_output.d") {
			t.Error("the dump of the roles is left in the new data directory")
		}
	})
}

// restoreCopy has the agent restore the backup, and waits for the result.
func (n *node) restoreCopy(r restore.Request) restore.Result {
	n.t.Helper()
	r.ID, r.SystemID, r.Timeline, r.NewTimeline = "r1", n.data.SystemID(), 1, 2
	_, err := n.stager.Begin(n.t.Context(), r)
	n.must(err)
	return n.awaitRestore()
}

func (n *node) awaitRestore() restore.Result {
	n.t.Helper()
	n.eventually("the end of the restore", func(postgres.Observation) bool {
		return n.stager.Status().State != restore.Working
	})
	status := n.stager.Status()
	if status.State != restore.Done {
		n.t.Fatal(status.Problem)
	}
	return status.Result
}

// withoutDCS is a cluster that has never switched.
type withoutDCS struct{ restore.Cluster }

func (withoutDCS) Switches(context.Context) (restore.Switches, error) {
	return restore.Switches{}, nil
}

func TestRestoreOfOddClusters(t *testing.T) {
	tier.NeedAll(t)
	binDir := needServer(t)
	for name, trait := range oddTraits {
		t.Run(name, func(t *testing.T) {
			cfg, backups := testConfig(t, binDir, "a"), t.TempDir()
			cfg.Settings.Parameters["archive_mode"] = "on"
			cfg.Settings.Parameters["archive_command"] = fmt.Sprintf("cp %%p %s/new && mv %[1]s/new %[1]s/%%f", backups)
			cfg.Settings.HBA = append(cfg.Settings.HBA, "local replication all trust")
			cfg.Settings.RecoveryConf = map[string]string{"restore_command": "cp " + backups + "/%f %p"}
			cfg.Settings.Backup = postgres.BackupTool{
				Name: "custom", Command: `sh -c 'cp -a ` + backups + `/base/. "$RESTORE_DATADIR"'`,
			}
			fill := trait(t, &cfg)
			a := newPrimary(t, cfg)
			a.Restorer(withoutDCS{})
			a.tool("pg_basebackup", "-D", backups+"/base", "-c", "fast", "-X", "none", "-N")
			fill(a)
			a.sql("ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements")
			a.sql("SELECT pg_create_restore_point('p')")
			target := restore.Target{Name: "p"}

			branch := a.restoreCopy(restore.Request{Purpose: restore.Lead, Target: target, FlushWAL: true}).Branch
			a.must(a.stager.Discard(t.Context(), ""))

			a.restoreCopy(restore.Request{Purpose: restore.Follow, Target: target})
			a.must(a.stager.Branch(t.Context(), "r1", *branch))
			a.awaitRestore()
			a.must(a.stager.Discard(t.Context(), ""))

			kept := a.restoreCopy(restore.Request{Purpose: restore.Keep, Target: target}).Conninfo
			got := a.tool("psql", "-XAtd", kept, "-c", oddDigest, "-c", "SHOW shared_preload_libraries")
			if want := a.sql(oddDigest) + "\npg_stat_statements"; got != want || strings.ContainsAny(kept, "$`\"'\\") {
				t.Errorf("%s has %q, want %q", kept, got, want)
			}
			a.must(a.stager.Discard(t.Context(), ""))
		})
	}
}
