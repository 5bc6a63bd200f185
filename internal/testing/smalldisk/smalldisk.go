//go:build linux

// Package smalldisk gives a test a file system of its own, which it can fill.
package smalldisk

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

// Mount returns a directory on a file system of 1 MB. The test needs the right to mount.
func Mount(t testing.TB) string {
	t.Helper()
	privilege.NeedMounts(t)
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Fatal("mount a tmpfs:", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// Fill uses up the space of a directory from Mount, and returns the file that takes it.
func Fill(t testing.TB, dir string) string {
	t.Helper()
	filler := filepath.Join(dir, "filler")
	if os.WriteFile(filler, make([]byte, 2<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	return filler
}
