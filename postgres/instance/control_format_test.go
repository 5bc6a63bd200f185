package instance

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
)

// The agent decodes pg_control itself, and a new major version may move its fields.
func TestControlFileIsDecoded(t *testing.T) {
	tier.NeedAll(t)
	cfg := testConfig(t, needServer(t), "a")
	cfg.InitDB = append(cfg.InitDB, "--data-checksums")
	b := standbyOf(t, newPrimary(t, cfg), "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if b.data.WALSegmentSize() == 0 {
		t.Fatal("the format of pg_control is not known: add it to package datadir")
	}
	cmd := exec.Command(filepath.Join(cfg.BinDir, "pg_controldata"), b.data.Path)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("pg_controldata: %v: %s", err, out)
	}
	want, err := postgres.ParseControlData(string(out))
	if err != nil {
		t.Fatal(err)
	}
	got := *b.observe().Control
	got.CheckpointEnd = 0 // it comes from the WAL
	if got != want {
		t.Errorf("decoded %+v, and pg_controldata prints %+v", got, want)
	}
}
