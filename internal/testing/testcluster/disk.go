//go:build linux

package testcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Disk is an ext4 file system of its own on a host, which can fall ill. It needs root; the reaper
// takes it away.
type Disk struct {
	Dir   string
	image string
	n     *Node
}

// AddDisk mounts a disk of so many megabytes in the host's folder. What is on it belongs to the
// cluster's user.
func (n *Node) AddDisk(name string, megabytes int) (*Disk, error) {
	d := &Disk{Dir: filepath.Join(n.Dir, name), image: filepath.Join(n.Dir, name+".img"), n: n}
	if err := os.MkdirAll(d.Dir, 0o700); err != nil {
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
	return d, n.c.own(d.Dir)
}

func (d *Disk) mount() error {
	if out, err := exec.Command("mount", "-o", "loop,errors=remount-ro", d.image, d.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount %s: %w: %s", d.Dir, err, out)
	}
	return nil
}

// Fill takes all room that is left.
func (d *Disk) Fill() error {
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

// Free gives that room back.
func (d *Disk) Free() error { return os.Remove(filepath.Join(d.Dir, "filler")) }

// Freeze lets every write to the disk hang, in a way that no signal ends. Thaw ends it.
func (d *Disk) Freeze() error { return d.control(procs.FreezeDisk) }

// Thaw lets the writes go on.
func (d *Disk) Thaw() error { return d.control(procs.ThawDisk) }

func (d *Disk) control(what uint) error {
	f, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.IoctlSetInt(int(f.Fd()), what, 0)
}

// Fail makes the file system read-only, as the kernel does after an error. Renew ends it.
func (d *Disk) Fail() error {
	raw, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); len(f) > 1 && f[1] == d.Dir {
			return os.WriteFile(filepath.Join("/sys/fs/ext4", filepath.Base(f[0]), "trigger_fs_error"), []byte("a test wants it"), 0)
		}
	}
	return fmt.Errorf("%s is not mounted", d.Dir)
}

// Renew mounts the disk anew. Nothing may run on the host.
func (d *Disk) Renew() error {
	if err := unix.Unmount(d.Dir, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", d.Dir, err)
	}
	return d.mount()
}
