package instance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestLogOfARunningServerIsLimited(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	a := newPrimary(t, cfg)
	a.detach() // the next agent looks at once
	a.must(os.Truncate(a.cfg.LogFile, 65<<20))
	a = newNode(t, cfg)
	a.eventually("the rotation", func(postgres.Observation) bool {
		info, err := os.Stat(a.cfg.LogFile)
		return err == nil && info.Size() < 1<<20
	})
	a.sql("DO $$BEGIN RAISE LOG 'afterwards'; END$$")
	if text, err := os.ReadFile(a.cfg.LogFile); len(text) > 1<<20 || !strings.Contains(string(text), "afterwards") {
		t.Errorf("the log has %d bytes: %v", len(text), err)
	}
}

func TestLogOfTheUserIsLeftAlone(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.LogFile = filepath.Join(t.TempDir(), "postgresql.log")
	mustWrite(t, cfg.LogFile, "")
	const size = 65 << 20
	if err := os.Truncate(cfg.LogFile, size); err != nil {
		t.Fatal(err)
	}
	newNode(t, cfg).detach() // an agent looks at the size at once, and Close waits for that
	if info, err := os.Stat(cfg.LogFile); err != nil || info.Size() != size {
		t.Errorf("the log was rotated: %v", err)
	}
}
