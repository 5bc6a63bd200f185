package generate

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/tanist-ha/tanist/internal/osuser"
)

// Create writes text to a new file that only its owner can read. It replaces nothing, and follows
// no link. What root creates belongs to the user postgres, who runs the agent.
func Create(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("create the directory of %s: %w", path, err)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return existsError(path)
	}
	if err != nil {
		return fmt.Errorf("create the file: %w", err)
	}
	_, err = file.Write(text)
	if err := errors.Join(err, giveToPostgres(file), file.Sync(), file.Close()); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(path))
	}
	return nil
}

// CheckAbsent returns the error that Create returns for a path that exists.
func CheckAbsent(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return existsError(path)
	}
	return nil
}

func existsError(path string) error {
	return fmt.Errorf("%s exists, and may hold the passwords of a cluster; name a new file, or move it away", path)
}

func giveToPostgres(file *os.File) error {
	if os.Geteuid() != 0 {
		return nil
	}
	owner, err := osuser.Lookup("postgres")
	if osuser.IsUnknown(err) {
		return nil
	} else if err != nil {
		return err
	}
	uid, errUID := strconv.Atoi(owner.Uid)
	gid, errGID := strconv.Atoi(owner.Gid)
	if err := errors.Join(errUID, errGID); err != nil {
		return err
	}
	return file.Chown(uid, gid)
}
