package instance

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
)

// TestPlaceholderIsNotInABackup: a standby lists the placeholder, also after a restart of its
// agent, and a base backup of that standby lists nothing.
//
//tier:newest
func TestPlaceholderIsNotInABackup(t *testing.T) {
	const name, placeholder = "synchronous_standby_names", "__tanist_standby_placeholder__"
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	list := func(names string) {
		t.Helper()
		s := b.settings()
		s.Parameters = maps.Clone(s.Parameters)
		s.Parameters[name], s.OwnSyncNames, s.KeepSyncNames = names, true, false
		b.configure(s)
		b.awaitResult("SHOW "+name, names)
	}
	list(placeholder)

	b.detach()
	b = newNode(t, b.cfg)
	unknown := b.cfg.Settings
	unknown.KeepSyncNames = true
	b.configure(unknown)
	if names, err := b.conf.QuerySetting(t.Context(), name); names != placeholder {
		t.Errorf("the next agent has left %q in the files: %v", names, err)
	}

	backup := newNode(t, testConfig(t, a.cfg.BinDir, "backup"))
	command := exec.CommandContext(t.Context(), filepath.Join(a.cfg.BinDir, "pg_basebackup"), "-D", backup.cfg.DataDir,
		"-h", "127.0.0.1", "-p", strconv.Itoa(b.cfg.Port), "-U", "replicator", "-c", "fast", "-X", "none", "-N")
	command.Env = append(os.Environ(), "PGPASSWORD="+b.cfg.Replication.Password)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if names, err := backup.conf.QuerySetting(t.Context(), name); names != "" || err != nil {
		t.Errorf("the backup lists %q: %v", names, err)
	}

	list("c")
	list("")
}
