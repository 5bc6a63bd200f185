package keyfindings

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

func TestRemedyOfAFailedJobRepeatsIt(t *testing.T) {
	now := time.Now()
	for kind, want := range map[dcs.BackupKind]string{
		dcs.BackupFull:   "mount it; then run tanistctl backup",
		dcs.BackupVerify: "mount it; then run tanistctl restore --verify",
	} {
		var b dcs.Backups
		failure := dcs.BackupRun{ID: "1", Ended: now, Error: "no repository (hint: mount it)"}
		*b.Job(kind) = dcs.BackupJob{Due: now, Failure: failure}
		if f, _ := ofBackupJob(now, &b, kind, "a"); f.Remedy != want {
			t.Errorf("%s: %s", kind, f)
		}
	}
}
