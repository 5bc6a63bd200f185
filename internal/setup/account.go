package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/osuser"
)

// account is the user who runs the agent.
//
// Root must not act for that user on paths which that user controls: the user may have planted a
// link, and a joining host gets its paths from a file that the same user owns on another host.
type account struct {
	uid, gid int
	groups   []int
}

// ownAccount is the user who runs the command.
var ownAccount = account{uid: -1, gid: -1}

// homes are where the distributions put the home directory of postgres.
var homes = []string{"/var/lib/postgresql", "/var/lib/pgsql"}

// findOwner sets h.owner to the user postgres if root runs the command. A witness may have no
// PostgreSQL package that would have created that user.
func (h *host) findOwner(ctx context.Context, isWitness bool) error {
	if h.owner = ownAccount; os.Geteuid() != 0 {
		return nil
	}
	u, err := osuser.Lookup("postgres")
	if osuser.IsUnknown(err) && isWitness && !h.NoStart {
		_, err = runProgram(ctx, "useradd", "--system", "--user-group", "--home-dir", homes[0], "postgres")
		if err == nil {
			h.printf("created the user postgres")
			u, err = osuser.Lookup("postgres")
		}
	}
	if err != nil {
		return refuse("install PostgreSQL first; getent passwd postgres must show that user",
			"find the user who runs the agent: %w", err)
	}
	groups, err := osuser.GroupIDs(u)
	var ids []int
	for _, text := range append([]string{u.Uid, u.Gid}, groups...) {
		id, errID := strconv.Atoi(text)
		ids, err = append(ids, id), errors.Join(err, errID)
	}
	if err != nil {
		return fmt.Errorf("read the IDs of the user postgres: %w", err)
	}
	h.owner = account{ids[0], ids[1], ids[2:]}
	return nil
}

// do calls f with only the rights of a. So do the programs that f runs, but not its goroutines.
func (a account) do(f func() error) error {
	if a.uid == ownAccount.uid {
		return f()
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with this goroutine
		err := errors.Join(unix.Setgroups(a.groups),
			setThreadID(unix.SYS_SETRESGID, a.gid), setThreadID(unix.SYS_SETRESUID, a.uid))
		if err != nil {
			done <- fmt.Errorf("become the user postgres: %w", err)
			return
		}
		done <- f()
	}()
	return <-done
}

// setThreadID makes the system call itself, because Go's wrappers change all threads.
func setThreadID(call uintptr, id int) error {
	if _, _, errno := unix.RawSyscall(call, uintptr(id), uintptr(id), uintptr(id)); errno != 0 {
		return errno
	}
	return nil
}

// createDataDir gives the agent the empty directory dir. Root helps only where the operator has
// named it, or in the home of postgres.
func (h *host) createDataDir(dir string) error {
	dir = filepath.Clean(dir)
	create := func() error {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return os.Chmod(dir, 0o700) // only its owner can
	}
	err := h.owner.do(create)
	if errors.Is(err, fs.ErrPermission) && (h.DataDir != "" || slices.Contains(homes, filepath.Dir(dir))) {
		if err = h.owner.receive(dir); err == nil {
			err = h.owner.do(create)
		}
	}
	if err != nil {
		return refuse("create that directory for the user postgres, or name one with --data-dir",
			"prepare %s: %w", dir, err)
	}
	return syncWithParents(dir)
}

// receive makes a the owner of dir, and of its parent if that is new. It follows no link at dir.
func (a account) receive(dir string) error {
	paths := []string{dir}
	if _, err := os.Lstat(filepath.Dir(dir)); errors.Is(err, fs.ErrNotExist) {
		paths = append(paths, filepath.Dir(dir))
	}
	if err := createReadable(dir); err != nil {
		return err
	}
	for _, path := range paths {
		f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Chown(a.uid, a.gid), f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}
