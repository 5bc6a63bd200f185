package setup

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/backup/repository"
	"github.com/tanist-ha/tanist/operate"
)

func TestRepeatedRecoveryKeepsItsOptions(t *testing.T) {
	o := Options{File: t.TempDir() + "/patroni.yml", NoStart: true, Out: io.Discard}
	if err := os.WriteFile(o.File, []byte("#\n# Written by tanist init --from-backup.\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, from := range []BackupOptions{{Credentials: "kept.yml"}, {Stanza: "robin"}, {Stanza: "robin", Copy: true}} {
		err := InitFromBackup(t.Context(), o, "batman", nil, from)
		if err == nil || !strings.Contains(err.Error(), "with other options") {
			t.Errorf("%s: %v", from.commandLine(), err)
		}
	}
}

func TestUnreadRepositoryNeedsConfirmation(t *testing.T) {
	for _, isCopy := range []bool{false, true} {
		r := rebuilder{found: &repository.Survey{Warnings: []string{"repo1: timeout"}}}
		r.Copy = isCopy
		if err := r.ask(t.Context(), nil, operate.RestoredCopy{}, nil); (err == nil) != isCopy {
			t.Errorf("copy %t: %v", isCopy, err)
		}
	}
}
