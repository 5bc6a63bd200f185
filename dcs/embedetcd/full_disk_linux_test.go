package embedetcd_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

// A member keeps accepting writes when something else fills its disk.
func TestFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("fills a file system in a loop device")
	}
	privilege.NeedMounts(t)
	disk := loopDisk(t)
	configs, err := embedetcd.Local(1, disk, nil)
	if err != nil {
		t.Fatal(err)
	}
	stop(t, startAll(t, configs)[0]) // this waits for the first reservation
	s := startAll(t, configs)[0]
	fill(t, disk)
	b := open(t, etcd3.Config{Endpoints: s.Endpoints()})
	for i := range 20 {
		put(t, b, fmt.Sprint("/", i), strings.Repeat("x", 100<<10))
	}
	stop(t, s)
	if err := os.Remove(filepath.Join(disk, "filler")); err != nil {
		t.Fatal(err)
	}
	startAll(t, configs) // a commit that had failed during the stop would have kept the database locked
}

// fill takes all free blocks of the file system at dir.
func fill(t *testing.T, dir string) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, "filler"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := syscall.Fallocate(int(f.Fd()), 0, 0, 1<<30); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
}
