package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Since Barman 3.19, the list also has backups that are not complete.
func TestBarmanCloudPageRestoresACompleteBackup(t *testing.T) {
	page, err := os.ReadFile("../../docs/backup-repositories.md")
	filter := regexp.MustCompile(`barman-cloud-backup-list [^|]*\|([^)]*)\)`).FindSubmatch(page)
	if filter == nil {
		t.Fatalf("the recipe is missing: %v", err)
	}
	choose := exec.CommandContext(t.Context(), "sh", "-c", string(filter[1]))
	choose.Stdin = strings.NewReader(`Backup ID  End Time  Begin Wal  Archival Status  Name
20270101T010000  2027-01-01 01:00:09  000000010000000000000002
20270102T010000  2027-01-02 01:00:09  000000010000000000000004  KEEP:FULL
20270103T010000  2027-01-03 01:00:02  000000010000000000000006  FAILED
20270104T010000                       000000010000000000000008  STARTED
`)
	if out, err := choose.Output(); string(out) != "20270102T010000\n" {
		t.Errorf("it restores %q, %v", out, err)
	}
}
