package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/config"
)

// lockDirectory creates dir, and keeps a second command out of it.
func lockDirectory(dir string) (unlock func(), _ error) {
	if err := createReadable(dir); err != nil {
		return nil, err
	}
	if err := syncWithParents(dir); err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("lock the configuration's directory: %w", err)
	}
	unlock = func() { _ = f.Close() }
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		unlock()
		return nil, errors.New("another tanist init or tanist join is running on this host")
	} else if err != nil {
		unlock()
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return unlock, nil
}

// createReadable creates dir and its parents so that the agent can enter them, whatever the umask.
func createReadable(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := createReadable(filepath.Dir(dir))
	if err == nil {
		err = os.Mkdir(dir, 0o755)
	}
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		return fmt.Errorf("create a directory: %w", err)
	}
	return nil
}

// leftovers are the suffixes of what an agent keeps beside a data directory, and would act on.
var leftovers = []string{".etcd-members", ".members", ".unarchived", ".moving", ".unfinished", ".diverged"}

func isBootstrapPermission(e fs.DirEntry) bool {
	return strings.HasPrefix(e.Name(), "tanist.bootstrap")
}

// checkNoData refuses directories that are in use, and what an earlier member has left beside them.
func (h *host) checkNoData(cfg *config.Config) error {
	const hint = "nothing was deleted; move it away, together with the data directory and all of DATADIR.* beside " +
		"it, or choose another directory with --data-dir"
	data, etcd := cfg.PostgreSQL.DataDir, cfg.EmbedEtcd.DataDir
	for _, dir := range []string{data, etcd} {
		if dir == "" { // a witness
			continue
		}
		if volume := h.MissingVolume(dir); volume != "" {
			return refuse("mount it, and repeat the command", "the volume %s of %s is not mounted", volume, dir)
		}
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("look for existing data: %w", err)
		}
		// An interrupted init has left its permission to bootstrap, and no data.
		isUsed := func(e fs.DirEntry) bool {
			isPermission := dir == etcd && strings.HasPrefix(h.command, "init") && isBootstrapPermission(e)
			return !isPermission && !slices.Contains([]string{"lost+found", ".snapshot", ".zfs"}, e.Name())
		}
		if slices.ContainsFunc(entries, isUsed) {
			return refuse(cmp.Or(dropClusterHint(dir), hint), "%s is not empty", dir)
		}
		for _, suffix := range leftovers {
			if _, err := os.Lstat(filepath.Clean(dir) + suffix); err == nil {
				return refuse(hint, "%s%s is left from a cluster that this host has belonged to", dir, suffix)
			} else if !errors.Is(err, fs.ErrNotExist) {
				return refuse("check the disk and the permissions", "cannot look for leftover files: %v", err)
			}
		}
	}
	return nil
}

// writeFile creates a private file, which a crash leaves complete or absent. The caller has locked
// the directory.
func (a account) writeFile(path string, text []byte) error {
	draft := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	_ = os.Remove(draft) // from an interrupted run; if it stays, the next step fails
	f, err := os.OpenFile(draft, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chown(a.uid, a.gid), f.Sync(), f.Close()); err == nil {
		err = os.Rename(draft, path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(draft))
	}
	return syncDirectory(filepath.Dir(path))
}

// syncWithParents makes dir durable, and the directories that lead to it on its file system. This
// or an interrupted run may have created any of them, but none that it cannot read.
func syncWithParents(dir string) error {
	var own, parent syscall.Stat_t
	up := filepath.Dir(dir)
	if err := syncDirectory(dir); errors.Is(err, fs.ErrPermission) {
		return nil
	} else if err != nil || up == dir {
		return err
	}
	if err := errors.Join(syscall.Stat(dir, &own), syscall.Stat(up, &parent)); err != nil {
		return fmt.Errorf("flush %s to disk: %w", dir, err)
	}
	if own.Dev != parent.Dev {
		return nil
	}
	return syncWithParents(up)
}

// syncDirectory makes the entries of dir durable, and its owner and mode.
func syncDirectory(dir string) error {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("flush to disk: %w", err)
	}
	return nil
}
