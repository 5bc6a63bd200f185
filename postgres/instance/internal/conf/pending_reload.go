package conf

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// An agent may die after writing a file and before reloading the server. The next agent detects
// this from the server's configuration load time. A server that was about to be opened needs care:
// it is still closed, and a reload would admit clients.

// closedCopySuffix names the pg_hba.conf of a closed server while it is being opened.
const closedCopySuffix = ".shut"

// BeginOpening is OpenAccess for a server that runs. Until EndOpening the files record that it may
// not have reloaded them yet.
func (cf *Files) BeginOpening() error {
	// A hard link saves the fsync of a copy. The file only matters while this server runs.
	if closed := cf.HBAPath() + closedCopySuffix; os.Link(cf.HBAPath(), closed) != nil {
		if err := disk.Copy(cf.HBAPath(), closed, cf.Data.FileMode()); err != nil {
			return err
		}
	}
	return cf.OpenAccess()
}

// EndOpening records that the server was told to read its files, or is started with them.
func (cf *Files) EndOpening() { _ = os.Remove(cf.HBAPath() + closedCopySuffix) }

// NeedsReload reports whether an adopted server needs a reload; loaded is the time of its last one.
// If an earlier agent was about to open the server, the files are closed again to match its real
// state, and TaskOpen opens it.
func (cf *Files) NeedsReload(loaded time.Time) (bool, error) {
	newer := func(path string) bool {
		info, err := os.Stat(path)
		link, linkErr := os.Lstat(path) // a restored symbolic link is newer than its target
		return err == nil && info.ModTime().After(loaded) || linkErr == nil && link.ModTime().After(loaded)
	}
	if disk.MayExist(cf.HBAPath()+closedCopySuffix) && newer(cf.HBAPath()) {
		return false, cf.undoOpening()
	}
	cf.EndOpening()
	changed := newer(cf.MainFile()) || newer(cf.Path(privateSuffix)) || newer(cf.HBAPath())
	if s, _ := cf.Current(); filepath.IsAbs(s.Parameters["ssl_cert_file"]) { // this agent may have issued it
		changed = changed || newer(s.Parameters["ssl_cert_file"])
	}
	if cf.Closed() && newer(cf.identPath()) { // an opening has restored only pg_ident.conf
		return changed, cf.CloseAgain()
	}
	return changed || newer(cf.identPath()), nil
}

func (cf *Files) undoOpening() error {
	err := os.Rename(cf.HBAPath()+closedCopySuffix, cf.HBAPath())
	if cf.LoadAccessState(); err != nil {
		return err
	}
	return errors.Join(disk.SyncFolder(cf.Dir), cf.CloseAgain())
}

// CloseAgain completes the files of a closed server. An agent that died while opening it has left
// one file closed, and the other without the agent's entry.
func (cf *Files) CloseAgain() error {
	if cf.Held() {
		return cf.Hold()
	}
	return cf.CloseAccess()
}
