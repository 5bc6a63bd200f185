package conf

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// newTestFiles returns Files without a server.
func newTestFiles(t *testing.T, major int) *Files {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	mustWrite(t, dir+"/PG_VERSION", "17\n")
	return New(Config{
		Data:      &datadir.Dir{Path: dir, Configured: major, Programs: &program.Set{Dir: "/nowhere"}},
		Dir:       dir,
		BaseName:  "postgresql",
		Scope:     "demo",
		Listen:    "10.0.0.1,127.0.0.1",
		Port:      5432,
		Superuser: "postgres",
		Log:       slog.New(slog.DiscardHandler),
		Running:   func() bool { return false },
	}, postgres.Settings{})
}

func mustWrite(t *testing.T, path, content string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o700))
	if err != nil {
		t.Fatal(err)
	}
}

func TestConfFiles(t *testing.T) {
	cf := newTestFiles(t, 17)
	mustWrite(t, cf.Path(".conf"), "shared_buffers = '8MB'\n")
	mustWrite(t, cf.Data.Path+"/postgresql.auto.conf",
		"work_mem = '1MB'\nprimary_conninfo = 'host=old'\nrecovery_target_xid='5'\n Recovery_Target_LSN\t'0/1' # old\n")
	s := postgres.Settings{
		Parameters:   map[string]string{"archive_command": `cp "%p" 'x'`, "restore_command": "cp %f %p"},
		Controlled:   map[string]string{"max_connections": "50"},
		RecoveryConf: map[string]string{"recovery_target_time": "now"},
	}
	st := Stream{Conninfo: "host=10.0.0.2 port=5433 passfile=/p", Slot: "a"}
	if changed, err := cf.writeConf(s, &st); err != nil || !changed {
		t.Fatal(changed, err)
	}
	if changed, err := cf.writeConf(s, &st); err != nil || changed {
		t.Error("written again without a change", err)
	}
	raw, err := os.ReadFile(cf.Path(".conf"))
	if err != nil {
		t.Fatal(err)
	}
	d := cf.Data.Path
	want := confMark +
		"\n# Settings of your own belong into the agent's configuration, or into postgresql.base.conf.\n" +
		"include 'postgresql.base.conf'\n\n" +
		"archive_command = 'cp \"%p\" ''x'''\ncluster_name = 'demo'\n" +
		"hba_file = '" + d + "/pg_hba.conf'\nident_file = '" + d + "/pg_ident.conf'\n" +
		"listen_addresses = '10.0.0.1,127.0.0.1'\nmax_connections = '50'\nport = '5432'\n\n# recovery.conf\n" +
		"primary_conninfo = 'host=10.0.0.2 port=5433 passfile=/p'\nprimary_slot_name = 'a'\n" +
		"recovery_target_timeline = 'latest'\nrestore_command = '" +
		strings.ReplaceAll(maskErrorsAndSkip, "'", "''") + "cp %f %p'\nwal_retrieve_retry_interval = '1s'\n"
	if diff := cmp.Diff(want, string(raw)); diff != "" {
		t.Error(diff)
	}
	if got := cf.readStream(); got != st {
		t.Errorf("read back %+v, want %+v", got, st)
	}
	for path, want := range map[string]string{
		cf.Path(".base.conf"):       "shared_buffers = '8MB'\n",
		d + "/postgresql.auto.conf": "work_mem = '1MB'\n",
	} {
		if got, _ := os.ReadFile(path); string(got) != want {
			t.Errorf("%s: %q", path, got)
		}
	}
	if _, err := cf.writeConf(postgres.Settings{Parameters: map[string]string{"x = 1\ny": "1"}}, nil); err == nil {
		t.Error("a name with a line break was written")
	}
}

// TestAlteredSyncNames checks that an ALTER SYSTEM value of synchronous_standby_names is removed
// when the agent manages that setting. It stays when the user does, in asynchronous mode.
func TestAlteredSyncNames(t *testing.T) {
	cf := newTestFiles(t, 17)
	auto := cf.Data.Path + "/postgresql.auto.conf"
	s := postgres.Settings{Parameters: map[string]string{syncNames: "b"}}
	for own, want := range map[bool]string{
		false: "work_mem = '1MB'\nsynchronous_standby_names = '*'\n",
		true:  "work_mem = '1MB'\n",
	} {
		mustWrite(t, auto, "work_mem = '1MB'\nsynchronous_standby_names = '*'\n")
		s.OwnSyncNames = own
		if _, err := cf.writeConf(s, nil); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(auto); string(got) != want {
			t.Errorf("ours %v: %q, want %q", own, got, want)
		}
	}
}

func TestStandbyArguments(t *testing.T) {
	cf := newTestFiles(t, 15)
	s := postgres.Settings{Controlled: map[string]string{
		"max_connections": "100", "max_wal_senders": "20", "wal_keep_size": "1GB",
	}}
	c := &postgres.Control{MaxConnections: 300, MaxWALSenders: 10, MaxWorkerProcesses: 8, MaxLocksPerXact: 64}
	got := strings.Join(cf.ServerArguments(s, c, true), " ")
	for _, want := range []string{
		"--max_connections=300 ", "--max_wal_senders=20 ", "--recovery_target_xid=",
		"--promote_trigger_file=", "--cluster_name=demo", "--port=5432",
	} {
		if !strings.Contains(got+" ", want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
	if strings.Contains(got, "wal_keep_size") {
		t.Errorf("%s", got)
	}
	got = strings.Join(cf.ServerArguments(s, c, false), " ")
	if !strings.Contains(got, "--max_connections=100 ") || strings.Contains(got, "recovery_target") {
		t.Errorf("primary: %s", got)
	}
}

// TestCustomConfKeepsTheOriginal: with a file of the user's to include, the postgresql.conf that
// ours replaces is kept, too.
func TestCustomConfKeepsTheOriginal(t *testing.T) {
	const own, patronis = "work_mem = '7MB'\n", agentMark + "!\n# It will be overwritten by Patroni!\n"
	for was, want := range map[string]string{own: own, patronis: ""} {
		cf := newTestFiles(t, 17)
		cf.Custom = "/etc/custom.conf"
		mustWrite(t, cf.Path(".conf"), was)
		if _, err := cf.writeConf(postgres.Settings{}, nil); err != nil {
			t.Fatal(err)
		}
		kept, _ := os.ReadFile(cf.Path(".base.conf"))
		raw, _ := os.ReadFile(cf.Path(".conf"))
		if string(kept) != want || !strings.Contains(string(raw), "\ninclude '/etc/custom.conf'\n") {
			t.Errorf("kept %q of %q, and wrote %s", kept, was, raw)
		}
	}
}
