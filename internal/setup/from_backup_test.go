package setup

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/backup/pgbackrest"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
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

func TestRefusalsBeforeTheRestore(t *testing.T) {
	unread := pgbackrest.Survey{Warnings: []string{"repo1: timeout"}}
	gap := pgbackrest.Survey{Warnings: []string{"a gap"}, Gap: "a gap"}
	sound := pgbackrest.Survey{End: postgres.Position{LSN: 500}}
	guess := pgbackrest.Survey{End: sound.End, IsEndGuessed: true}
	confirm := func(operate.RestoredCopy, []byte) error { return nil }
	for name, c := range map[string]struct {
		found pgbackrest.Survey
		from  BackupOptions
		want  string
	}{
		"an unread repository":         {unread, BackupOptions{}, "repo1: timeout"},
		"the same for a copy":          {unread, BackupOptions{Copy: true}, ""},
		"a gap":                        {gap, BackupOptions{Copy: true}, "a gap"},
		"a gap that is to be accepted": {gap, BackupOptions{Confirm: confirm}, ""},
		"an LSN in the archive":        {sound, BackupOptions{Target: operate.RecoveryTarget{LSN: 499}}, ""},
		"an LSN after it":              {sound, BackupOptions{Target: operate.RecoveryTarget{LSN: 500}}, "0/1F4"},
		"an LSN after a guessed end":   {guess, BackupOptions{Target: operate.RecoveryTarget{LSN: 500}}, ""},
	} {
		err := (&rebuilder{BackupOptions: c.from}).checkFound(c.found)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestRepeatedCommandNoticesDeletedFiles(t *testing.T) {
	for entry, isRefused := range map[string]bool{"lost+found": true, "member": false, "tanist.bootstrap": false} {
		cfg := &config.Config{EmbedEtcd: &config.EmbedEtcd{DataDir: t.TempDir()}}
		if err := os.Mkdir(cfg.EmbedEtcd.DataDir+"/"+entry, 0o700); err != nil {
			t.Fatal(err)
		}
		r := rebuilder{host: &host{Options: Options{MissingVolume: func(string) string { return "" }}}}
		r.Copy = true
		if err := r.checkResumable(cfg); strings.Contains(hinted.Hint(err), "to refresh the copy") != isRefused {
			t.Errorf("etcd's directory has %s: %v", entry, err)
		}
	}
}
