//go:build linux

package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Disk is a separate ext4 file system on a host, for injecting disk faults. It needs root. The
// reaper unmounts it.
type Disk struct {
	Dir   string
	image string
	n     *Node

	mu       sync.Mutex // lets Stall run beside the other methods
	mounted  bool
	detached bool // since it was last mounted
}

// AddDisk mounts a disk of the given size in the host's folder, owned by the cluster's user.
func (n *Node) AddDisk(name string, megabytes int) (*Disk, error) {
	d := &Disk{Dir: filepath.Join(n.Dir, name), image: filepath.Join(n.Dir, name+".img"), n: n}
	if err := d.makeMountPoint(); err != nil {
		return nil, err
	}
	image, err := os.Create(d.image)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(image.Truncate(int64(megabytes)<<20), image.Close()); err != nil {
		return nil, err
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-m", "0", "-F", d.image).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("make a file system: %w: %s", err, out)
	}
	if err := d.mount(); err != nil {
		return nil, err
	}
	return d, n.c.chownToUser(d.Dir)
}

func (d *Disk) makeMountPoint() error {
	if err := os.MkdirAll(d.Dir, 0o700); err != nil {
		return err
	}
	return d.n.c.chownToUser(d.Dir) // as for /var/lib/postgresql
}

func (d *Disk) mount() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mounted {
		return nil
	}
	if d.detached {
		if err := d.awaitRelease(); err != nil {
			return err
		}
	}
	if out, err := exec.Command("mount", "-o", "loop,errors=remount-ro", d.image, d.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount %s: %w: %s", d.Dir, err, out)
	}
	d.mounted, d.detached = true, false
	return nil
}

// awaitRelease waits until no loop device has the image. The mount namespaces of killed processes
// keep a detached file system alive for a moment, and a mount would get that one again.
func (d *Disk) awaitRelease() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return poll(ctx, 20*time.Millisecond, "the kernel to release "+d.image, func() (bool, string) {
		out, err := exec.Command("losetup", "--associated", d.image).CombinedOutput()
		if err != nil {
			return false, fmt.Sprintf("losetup: %v: %s", err, out)
		}
		return len(out) == 0, string(out)
	})
}

// unmount waits for the last threads of killed processes, which keep the file system busy.
func (d *Disk) unmount(ctx context.Context) error {
	return poll(ctx, 20*time.Millisecond, d.Dir+" to be unmounted", func() (bool, string) {
		d.mu.Lock()
		defer d.mu.Unlock()
		err := unix.Unmount(d.Dir, 0)
		d.mounted = err != nil
		return err == nil, fmt.Sprint(err)
	})
}

// Fill allocates all remaining space.
func (d *Disk) Fill() error { return d.control(func(int) error { return d.fill() }) }

func (d *Disk) fill() error {
	f, err := os.Create(filepath.Join(d.Dir, "filler"))
	if err != nil {
		return err
	}
	defer f.Close()
	for size, at := int64(1<<30), int64(0); size >= 1024; {
		switch err := unix.Fallocate(int(f.Fd()), 0, at, size); {
		case err == nil:
			at += size
		case errors.Is(err, unix.ENOSPC):
			size /= 2
		default:
			return fmt.Errorf("fill the disk: %w", err)
		}
	}
	return nil
}

// Free releases the space that Fill allocated.
func (d *Disk) Free() error { return os.Remove(filepath.Join(d.Dir, "filler")) }

// Freeze blocks every write to the disk uninterruptibly, until Thaw.
func (d *Disk) Freeze() error { return d.ioctl(procs.FreezeDisk) }

// Thaw unblocks the writes.
func (d *Disk) Thaw() error { return d.ioctl(procs.ThawDisk) }

// Stall blocks the writes for a while. It fails if the disk is frozen or not mounted.
func (d *Disk) Stall(length time.Duration) error {
	return d.control(func(fd int) error {
		if err := unix.IoctlSetInt(fd, procs.FreezeDisk, 0); err != nil {
			return err
		}
		time.Sleep(length)
		return unix.IoctlSetInt(fd, procs.ThawDisk, 0)
	})
}

// Sync makes all writes so far survive a power cut.
func (d *Disk) Sync() error { return d.control(unix.Syncfs) }

// Trim returns the unused blocks to the real machine, if its file system can take them back.
func (d *Disk) Trim() error {
	return d.control(func(int) error {
		if out, err := exec.Command("fstrim", "--quiet-unsupported", d.Dir).CombinedOutput(); err != nil {
			return fmt.Errorf("trim %s: %w: %s", d.Dir, err, out)
		}
		return nil
	})
}

func (d *Disk) ioctl(what uint) error {
	return d.control(func(fd int) error { return unix.IoctlSetInt(fd, what, 0) })
}

// control calls do with a descriptor of the file system. It refuses a bare mount point, which
// belongs to a file system of the real machine.
func (d *Disk) control(do func(fd int) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.mounted {
		return fmt.Errorf("%s is not mounted", d.Dir)
	}
	f, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return do(int(f.Fd()))
}

// Detach drops all that was not synced, and fails all further I/O until the disk is mounted again.
func (d *Disk) Detach() error {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	return d.control(func(fd int) error {
		d.detached = true
		return unix.IoctlSetPointerInt(fd, shutdown, withoutFlush)
	})
}

// Reattach mounts the disk again after Detach, when all processes of the host have been killed.
func (d *Disk) Reattach(ctx context.Context) error {
	if err := d.unmount(ctx); err != nil {
		return err
	}
	// A copy of the mount in another namespace would keep the detached file system alive, and the
	// next mount would get it again. Removing the mount point ends those copies.
	if err := errors.Join(os.Remove(d.Dir), d.makeMountPoint()); err != nil {
		return fmt.Errorf("replace the mount point: %w", err)
	}
	return d.mount()
}

// Fail makes the file system read-only, as the kernel does after an error, until the next mount.
func (d *Disk) Fail() error {
	raw, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); len(f) > 1 && f[1] == d.Dir {
			trigger := filepath.Join("/sys/fs/ext4", filepath.Base(f[0]), "trigger_fs_error")
			return os.WriteFile(trigger, []byte("a test wants it"), 0)
		}
	}
	return fmt.Errorf("%s is not mounted", d.Dir)
}
