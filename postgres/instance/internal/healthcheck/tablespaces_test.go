package healthcheck

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// checkDisks runs the probe. It must find one problem of that kind with that text, or none if the
// kind is empty.
func checkDisks(t *testing.T, c *Checkup, isRunning bool, kind postgres.AilmentKind, text string) {
	t.Helper()
	found := c.probeDisks(isRunning)
	if kind == "" && len(found) > 0 ||
		kind != "" && (len(found) != 1 || found[0].Kind != kind || !strings.Contains(found[0].Cause, text)) {
		t.Errorf("found %v, want %q with %q", found, kind, text)
	}
}

// withTablespace makes a data directory with a tablespace on a small file system of its own.
func withTablespace(t *testing.T) (c *Checkup, volume, versionDir string) {
	privilege.NeedMounts(t)
	volume = t.TempDir()
	must(t, unix.Mount("tmpfs", volume, "tmpfs", 0, "size=40m"))
	t.Cleanup(func() { must(t, unix.Unmount(volume, 0)) })
	c = &Checkup{Data: &datadir.Dir{Path: t.TempDir(), Configured: 17}}
	versionDir = filepath.Join(volume, "PG_17_202406281")
	must(t,
		os.Mkdir(versionDir, 0o700),
		os.Mkdir(c.Data.Under("pg_wal"), 0o700),
		os.Mkdir(c.Data.Under("pg_tblspc"), 0o700),
		os.Symlink(volume, c.Data.Under("pg_tblspc/16384")),
	)
	return c, volume, versionDir
}

func TestTablespaceThatTurnsReadOnlyIsAProblem(t *testing.T) {
	c, volume, _ := withTablespace(t)
	checkDisks(t, c, true, "", "")
	must(t, unix.Mount("", volume, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	checkDisks(t, c, true, postgres.DiskReadOnly, "the tablespace in "+volume)
	checkDisks(t, &Checkup{Data: c.Data}, true, "", "") // for this agent it has always been read-only
	must(t, unix.Mount("", volume, "", unix.MS_REMOUNT, ""))
	checkDisks(t, c, true, "", "")
}

// A disk problem would refuse every switchover, because all members have the same tablespaces.
func TestFullOrDroppedTablespaceIsNoDiskProblem(t *testing.T) {
	c, volume, versionDir := withTablespace(t)
	if os.WriteFile(filepath.Join(volume, "filler"), make([]byte, 41<<20), 0o600) == nil {
		t.Fatal("the volume is not full")
	}
	checkDisks(t, c, true, postgres.TablespaceFull, "the tablespace in "+volume)
	if postgres.TablespaceFull.Disk() {
		t.Error("a full tablespace causes a handover")
	}
	must(t, os.Remove(filepath.Join(volume, "filler")))
	checkDisks(t, c, true, "", "")
	must(t, unix.Rmdir(versionDir)) // the probe has left nothing there
	checkDisks(t, c, true, "", "")
	must(t, os.Symlink(filepath.Join(volume, "moved"), c.Data.Under("pg_tblspc/16385")))
	checkDisks(t, c, true, "", "")
}

func TestRunningServerWithoutItsWALVolume(t *testing.T) {
	c := &Checkup{Data: &datadir.Dir{Path: t.TempDir()}}
	checkDisks(t, c, true, "", "")
	wal := filepath.Join(t.TempDir(), "wal")
	must(t, os.Symlink(wal, c.Data.Under("pg_wal")))
	checkDisks(t, c, true, postgres.DiskFails, "is its volume mounted?")
	checkDisks(t, c, false, "", "")
	must(t, os.Mkdir(wal, 0o700)) // an empty mount point
	checkDisks(t, c, true, postgres.DiskFails, "is its volume mounted?")
	must(t, os.Mkdir(filepath.Join(wal, "archive_status"), 0o700))
	checkDisks(t, c, true, "", "")
}

func TestEachDiskHasItsOwnTimeAndName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Checkup{Life: background.Begin()}
		defer c.Life.Wait()
		defer c.Life.End()
		c.disk.begin(c.Life, 0, func(ctx context.Context) []postgres.Ailment {
			time.Sleep(hangThreshold - time.Second)
			c.beginWriteTo("pg_wal")
			<-ctx.Done()
			return nil
		})
		time.Sleep(hangThreshold + time.Second)
		if found := c.Disks(); found != nil {
			t.Errorf("after two slow writes: %v", found)
		}
		time.Sleep(hangThreshold)
		if found := c.Disks(); len(found) != 1 || found[0].Cause != "a write to the disk of pg_wal hangs" {
			t.Errorf("after a write that hangs: %v", found)
		}
	})
}
