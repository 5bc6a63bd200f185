//go:build linux

package testcluster

import (
	"fmt"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// volume is a host's private folder, which its processes see under a path that is the same on all
// hosts.
type volume struct{ source, path string }

// MountVolume gives the host a private folder under a path that is the same on all hosts, as
// tablespaces need. It returns that path, and the path at which the harness finds the folder. It
// needs root, and applies to processes that start later.
func (n *Node) MountVolume(name string) (path, source string, err error) {
	if path, err = n.c.MakeDir(name); err != nil {
		return "", "", err
	}
	if source, err = n.MakeDir(name, 0o700); err != nil {
		return "", "", err
	}
	n.volumes = append(n.volumes, volume{source, path})
	return path, source, nil
}

// MountRunFolder gives the host its own /run, so that its server can use PostgreSQL's default
// socket. It needs root, and applies to processes that start later.
func (n *Node) MountRunFolder() error {
	source, err := n.MakeDir("run", 0o755)
	if err != nil {
		return err
	}
	n.volumes = append(n.volumes, volume{source, "/run"})
	_, err = n.MakeDir("run/postgresql", 0o755)
	return err
}

// MountTmp gives the host its own /tmp, which hides everything that this machine has there. It
// needs root, and applies to processes that start later.
func (n *Node) MountTmp(readOnly bool) error {
	source, err := n.MountTmpfs("tmp", 64)
	if err == nil && readOnly {
		err = unix.Mount("", source, "", unix.MS_REMOUNT|unix.MS_RDONLY, "")
	}
	n.volumes = append(n.volumes, volume{source, "/tmp"})
	return err
}

// MountFile gives the host its own version of a file that this machine has. It needs root, and
// applies to processes that start later.
func (n *Node) MountFile(path, text string) error {
	source, err := n.WriteFile(filepath.Base(path), text)
	n.volumes = append(n.volumes, volume{source, path})
	return err
}

// withVolumes runs f on a thread that has the volumes mounted. Processes that f starts inherit the
// mounts.
func withVolumes(volumes []volume, f func() error) error {
	if len(volumes) == 0 {
		return f()
	}
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		if err := mountPrivately(volumes); err != nil {
			done <- err
			return
		}
		done <- f()
	}()
	return <-done
}

func mountPrivately(volumes []volume) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("make a mount namespace: %w", err)
	}
	// As a slave, the host still sees the harness mount and unmount disks.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("make the mounts private: %w", err)
	}
	for _, v := range volumes {
		if err := unix.Mount(v.source, v.path, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return fmt.Errorf("mount %s at %s: %w", v.source, v.path, err)
		}
	}
	return nil
}
