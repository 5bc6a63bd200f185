package archive

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// A restored copy has the system identifier of the data that it replaces, and may have their
// timeline. The cell call/restore-rollback/pgbackrest-restore-1/keeps-failing has shown that.
func TestRestoredCopyIsAnotherDataDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pg_control")
	write := func() {
		if err := os.WriteFile(path, []byte("the same content"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write()
	isReplaced := watchFile(path)
	if write(); isReplaced() {
		t.Error("a checkpoint counts as a replacement")
	}
	if err := os.Rename(path, path+".before"); err != nil {
		t.Fatal(err)
	}
	if !isReplaced() || !watchFile(path)() {
		t.Error("a missing file does not count as replaced")
	}
	if write(); !isReplaced() {
		t.Error("a copy counts as the same file")
	}
}

// The pg_controldata of this test stands for a restore that happens during the check: it leaves a
// data directory with another timeline.
func TestAbandonedCheckOfTheArchiveIsLogged(t *testing.T) {
	const restore = "#!/bin/sh\nmkdir \"$2/pg_wal\" && printf '1\\t0/3000000\\t\\n' >\"$2/pg_wal/00000002.history\"\n"
	programs := &program.Set{Dir: t.TempDir()}
	if err := os.WriteFile(programs.Path(program.ControlData), []byte(restore), 0o700); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	a := Archiver{Log: slog.New(slog.NewTextHandler(&log, nil))}
	a.Data = &datadir.Dir{Path: t.TempDir(), Programs: programs}
	beyond, err := Inheritance{a: &a}.checkAfterGrace(t.Context(), postgres.Lineage{Timeline: 1})
	if beyond != "" || err != nil || !strings.Contains(log.String(), "the archive was not checked") {
		t.Errorf("got the gap %q, the error %v, and the log %q", beyond, err, log.String())
	}
}
