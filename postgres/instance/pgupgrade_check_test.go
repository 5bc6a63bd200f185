package instance

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// refusal is a state of a server, how to undo it, and what the check must say about it.
type refusal struct {
	name     string
	do, undo []string
	want     []string
	skip     bool // the versions do not have this problem
}

func upgradeRefusals(v versions, location string) []refusal {
	removed := "vacuum_defer_cleanup_age" // in 16
	if v.from >= 16 {
		removed = "escape_string_warning" // in 19
	}
	return []refusal{{
		name: "a removed parameter", skip: v.to < 16 || v.from >= 16 && v.to < 19,
		do: []string{"ALTER SYSTEM SET " + removed + " = 1"}, undo: []string{"ALTER SYSTEM RESET ALL"},
		want: []string{removed, "/data/postgresql.auto.conf"},
	}, {
		name: "a preloaded library",
		do:   []string{"ALTER SYSTEM SET shared_preload_libraries = absent"}, undo: []string{"ALTER SYSTEM RESET ALL"},
		want: []string{"does not start", "absent"},
	}, {
		name: "a role's library",
		do:   []string{"CREATE ROLE r; ALTER ROLE r SET session_preload_libraries = absent"},
		undo: []string{"DROP ROLE r"},
		want: []string{"cannot load the library absent"},
	}, {
		name: "an extension",
		do: []string{
			"CREATE EXTENSION tcn SCHEMA public", "UPDATE pg_extension SET extname = 'absent' WHERE extname = 'tcn'",
		},
		undo: []string{"DROP EXTENSION absent"},
		want: []string{"no extension absent, which these databases use: postgres"},
	}, {
		name: "a file of a dictionary",
		do: []string{
			"CREATE TEXT SEARCH DICTIONARY public.own (TEMPLATE = simple)",
			"UPDATE pg_ts_dict SET dictinitoption = 'stopwords = absent' WHERE dictname = 'own'",
		},
		undo: []string{"DROP TEXT SEARCH DICTIONARY public.own"},
		want: []string{"tsearch_data/absent.stop"},
	}, {
		name: "a column that pg_upgrade rejects",
		do:   []string{"CREATE TABLE public.bad (p regproc)"}, undo: []string{"DROP TABLE public.bad"},
		want: []string{"reg* data types", "public.bad.p"},
	}, {
		name: "a prepared transaction",
		do:   []string{"BEGIN; PREPARE TRANSACTION 'x'"}, undo: []string{"ROLLBACK PREPARED 'x'"},
		want: []string{"prepared transactions"},
	}, {
		name: "a view that pg_upgrade --check accepts", skip: v.from >= 17 == (v.to >= 17),
		do:   []string{"CREATE VIEW public.stale AS SELECT checkpoints_timed FROM pg_stat_bgwriter"},
		undo: []string{"DROP VIEW public.stale"},
		want: []string{"database postgres", "checkpoints_timed", "stale"},
	}, {
		name: "a logical slot",
		do:   []string{"SELECT pg_create_logical_replication_slot('feed', 'pgoutput')"},
		undo: []string{"SELECT pg_drop_replication_slot('feed')"},
		want: []string{"logical replication slots", "feed"},
	}, {
		name: "a tablespace whose location has files of the new version",
		do:   []string{"CREATE TABLESPACE s LOCATION '" + location + "'"}, undo: []string{"DROP TABLESPACE s"},
		want: []string{"the new version needs the name " + location, "move that directory elsewhere"},
	}, {
		name: "a database without connections",
		do:   []string{"CREATE DATABASE closed ALLOW_CONNECTIONS false"}, undo: []string{"DROP DATABASE closed"},
		want: []string{"datallowconn", "closed"},
	}}
}

func (n *node) wantRefusal(r upgrade.Request, parts ...string) {
	n.t.Helper()
	text := fmt.Sprint(n.checkUpgrade(r).Problems)
	n.t.Log(text)
	wantError(n.t, errors.New(text), parts...)
}

func TestMajorUpgradeRefusals(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg := upgradeConfig(t, v)
		cfg.Settings.Controlled["wal_level"], cfg.Settings.Controlled["max_prepared_transactions"] = "logical", "2"
		a := newPrimary(t, cfg)
		location := t.TempDir()
		a.must(os.Mkdir(fmt.Sprintf("%s/PG_%d_1", location, v.to), 0o700))
		for _, c := range slices.DeleteFunc(upgradeRefusals(v, location), func(c refusal) bool { return c.skip }) {
			t.Log(c.name)
			for _, statement := range c.do {
				a.sql(statement)
			}
			a.wantRefusal(v.request(true), c.want...)
			a.wantUntouched()
			for _, statement := range c.undo {
				a.sql(statement)
			}
		}
		a.wantRefusal(upgrade.Request{ID: "u1", Major: v.from}, "is not newer")
		a.wantRefusal(upgrade.Request{ID: "u1", Major: 42}, "PostgreSQL 42 is not installed in")

		mustWrite(t, a.conf.HBAPath(), "host all all 127.0.0.1/32 scram-sha-256\n")
		a.sql("SELECT pg_reload_conf()")
		a.wantRefusal(v.request(true), "local all postgres")
		mustWrite(t, a.conf.HBAPath(), "local all all nonsense\n")
		a.wantRefusal(v.request(true), "nonsense", "pg_hba.conf")

		theirs := filepath.Dir(a.upgrader().NewPath()) + "/notes"
		a.must(os.Mkdir(filepath.Dir(theirs), 0o700))
		mustWrite(t, theirs, "an operator's")
		_, err := a.upgrader().Check(t.Context(), v.request(true), nil)
		if wantError(t, err, "has not created what is there"); !disk.SurelyExists(theirs) {
			t.Error("an operator's file was deleted")
		}
	})
}

func issueServerCertificate(t *testing.T, folder string) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	ca, err := testcert.New(folder, "ca")
	if err == nil {
		_, err = ca.Issue("server", "127.0.0.1")
	}
	if err != nil {
		t.Fatal(err)
	}
}

// An unusual cluster passes the check, and then the upgrade.
func TestMajorUpgradeOfAnUnusualCluster(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg := testConfig(t, v.oldBin, "a")
		cfg.DataDir = filepath.Join(t.TempDir(), strings.Repeat("long name ", 8), "data")
		cfg.ConfigDir, cfg.Superuser.Username = t.TempDir(), "Ad min"
		cfg.InitDB = []string{"--encoding=LATIN1", "--locale=C", "--wal-segsize=1", "--allow-group-access"}
		provider := ""
		if v.from >= 15 {
			provider = " LOCALE_PROVIDER libc"
			cfg.InitDB = append(cfg.InitDB, "--locale-provider=icu", "--icu-locale=de")
		}
		cfg.Settings.HBA[0] = "local all all scram-sha-256"
		maps.Copy(cfg.Settings.Parameters, map[string]string{
			"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.max": "200",
			"logging_collector": "on", "ssl": "on", "ssl_cert_file": "../server.crt", "ssl_key_file": "../server.key",
			"synchronous_standby_names": "absent", "external_pid_file": filepath.Join(t.TempDir(), "pid"),
		})
		issueServerCertificate(t, filepath.Dir(cfg.DataDir))
		a := newPrimary(t, cfg)
		a.sql(upgradeSchema + "; CREATE EXTENSION pg_stat_statements")
		a.sql(`ALTER ROLE "Ad min" SET statement_timeout = 1;
			ALTER DATABASE postgres SET default_transaction_read_only = on;
			ALTER DATABASE template1 SET default_transaction_isolation = serializable`)
		a.sql("CREATE DATABASE ascii TEMPLATE template0 ENCODING SQL_ASCII" + provider)
		a.sql("CREATE SUBSCRIPTION s CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false, slot_name = NONE)")
		a.sql("SELECT pg_create_physical_replication_slot('barman')")
		want := a.sql(upgradeDigest)

		notes := strings.Join(a.passCheck(v.request(true)).Notes, "\n")
		wantError(t, errors.New(notes), `ALTER EXTENSION "pg_stat_statements" UPDATE`, "barman")
		if !disk.SurelyExists(cfg.Settings.Parameters["external_pid_file"]) {
			t.Error("the check has deleted the server's external_pid_file")
		}
		stopInOrder(a)
		a.convert(v)
		a.switchToNew()
		a.startAsPrimary()
		a.must(a.upgrader().Analyze(t.Context(), true, nil))
		if got := a.sql(upgradeDigest); got != want || a.data.FileMode() != 0o640 {
			t.Errorf("got %s and mode %o, want %s and 640", got, a.data.FileMode(), want)
		}
	})
}

func TestMajorUpgradeAndLogicalSlots(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg := upgradeConfig(t, v)
		cfg.Settings.Controlled["wal_level"] = "logical"
		cfg.Settings.Parameters["max_slot_wal_keep_size"] = "1GB"
		a := newPrimary(t, cfg)
		b := a.newStandby("b")
		a.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
		consumer := exec.CommandContext(t.Context(), v.oldBin+"/pg_recvlogical", "--start", "--no-loop", "--slot=feed",
			"--file="+filepath.Join(t.TempDir(), "changes"), "--fsync-interval=1", "--status-interval=1",
			fmt.Sprintf("--dbname=host=%s port=%d user=postgres",
				cfg.Settings.Parameters["unix_socket_directories"], cfg.Port))
		a.must(consumer.Start())
		t.Cleanup(func() { _ = consumer.Wait() }) // it fails when the server stops
		a.awaitResult("SELECT active FROM pg_replication_slots WHERE slot_name = 'feed'", "t")
		a.sql(upgradeSchema)

		r, want := v.request(true), "feed"
		if v.from < 17 {
			r.DropSlots, want = true, ""
			wantError(t, errors.New(fmt.Sprint(a.passCheck(r).Notes)), "slots are lost: feed")
		} else {
			a.passCheck(r)
		}
		stopInOrder(a, b)
		_, err := a.upgrader().Convert(t.Context(), r, nil)
		a.must(err)
		_, err = b.receive(a.upgradeStream())
		b.must(err)
		a.switchToNew()
		b.switchToNew()
		a.startAsPrimary()
		b.follow(a)
		const slots = "SELECT slot_name FROM pg_replication_slots"
		if got := a.sql(slots) + "/" + b.sql(slots); got != want+"/" {
			t.Errorf("slots of the primary/standby: %s, want %s/", got, want)
		}
	})
}

// The operator may take hours to confirm, and the check has not seen a slot created meanwhile.
func TestMajorUpgradeLosesNoLateSlot(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		cfg := upgradeConfig(t, v)
		cfg.Settings.Controlled["wal_level"] = "logical"
		a := newPrimary(t, cfg)
		a.passCheck(v.request(true))
		a.sql("SELECT pg_create_logical_replication_slot('late', 'test_decoding')")
		a.sql("CREATE TABLE public.unconfirmed AS SELECT 1") // pg_upgrade refuses that from 17 on
		stopInOrder(a)
		_, err := a.upgrader().Convert(t.Context(), v.request(true), nil)
		wantError(t, err, "logical replication slots")
		a.startAsPrimary()
		a.awaitResult("SELECT slot_name FROM pg_replication_slots", "late")
	})
}
