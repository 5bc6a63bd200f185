package patroni

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestHasPostmaster(t *testing.T) {
	dir := t.TempDir()
	if hasPostmaster(dir) {
		t.Error("true without postmaster.pid")
	}
	file := fmt.Appendf(nil, "%d\n%s\n", os.Getpid(), dir)
	if err := os.WriteFile(filepath.Join(dir, "postmaster.pid"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	if hasPostmaster(dir) {
		t.Error("true for another program with that pid")
	}
	t.Chdir(dir)
	if !hasPostmaster(dir) {
		t.Error("false for a process that works there")
	}
}
