package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A restore_command that exits above 125 reports an error, not a missing file. A standby that
// streams may ignore that. Where the archive is the only source of WAL, a promotion over such an
// error loses the rows that the archive has.

const (
	// onlyArchiveFile marks such a standby until it is promoted or follows a server. In a standby
	// cluster it holds that cluster's restore_command: the settings lose it before the promotion.
	onlyArchiveFile = "tanist.only-archive"
	// restoreErrorFile holds the file that restore_command last had an error with, and its status.
	restoreErrorFile = "tanist.restore-error"
)

// recordErrors replaces maskErrors on such a standby. An error stays recorded until the same file
// gets another result. The server survives it, except during a promotion, which must fail.
const recordErrors = trapBegin + `cd "$tanist_dir"; if [ $s -le 125 ]; then ` +
	`! grep -qs "^%f " ` + restoreErrorFile + ` || rm ` + restoreErrorFile + `; ` +
	`elif [ $s != 143 ]; then echo %f $s >` + restoreErrorFile + `; ` +
	`[ -e ` + datadir.PromotionNote + ` -a -e ` + onlyArchiveFile + ` ] || s=1; fi; ` +
	isRejected + ` && s=1; exit $s` + trapEnd

func (cf *Files) onlyArchivePath() string { return filepath.Join(cf.Data.Path, onlyArchiveFile) }

// MarkOnlyArchive records that the standby gets its WAL from the archive alone.
func (cf *Files) MarkOnlyArchive() error { return cf.Data.Touch(onlyArchiveFile) }

// NoteSource updates the mark for a standby that is about to follow u, which may be nil.
func (cf *Files) NoteSource(u *postgres.Upstream) error {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	switch {
	case u == nil && cf.Data.RestoredByHand():
		return cf.MarkOnlyArchive()
	case u == nil || cf.settings.OnlyArchive != "":
		return nil
	case u.NoStream:
		_, err := disk.WriteIfChanged(cf.onlyArchivePath(), nil, cf.Data.FileMode())
		return err
	}
	return cf.Data.Remove(onlyArchiveFile, restoreErrorFile)
}

// onlyArchive updates the mark for the settings s. It reports whether the mark is there, and the
// restore_command in it. cf.mu is held.
//
// The command of a former standby cluster goes when the server has an upstream, also one that stays
// the same through promote-cluster, as that of a cascading standby does.
func (cf *Files) onlyArchive(s postgres.Settings, hasUpstream bool) (marked bool, command string, err error) {
	raw, err := os.ReadFile(cf.onlyArchivePath())
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return false, "", err
	case !cf.isStandby():
		return false, "", cf.Data.Remove(onlyArchiveFile, restoreErrorFile)
	case s.OnlyArchive != "":
		_, err = disk.WriteIfChanged(cf.onlyArchivePath(), []byte(s.OnlyArchive), cf.Data.FileMode())
		return true, "", err
	case len(raw) > 0 && (s.StandbyCluster || hasUpstream):
		return false, "", cf.Data.Remove(onlyArchiveFile, restoreErrorFile)
	}
	return err == nil, string(raw), nil
}

// RestoreError is the file that restore_command has an error with on a marked standby, and a
// description for people. Both are "" if there is none.
func (cf *Files) RestoreError() (file, cause string, err error) {
	raw, err := os.ReadFile(filepath.Join(cf.Data.Path, restoreErrorFile))
	if errors.Is(err, fs.ErrNotExist) || !disk.MayExist(cf.onlyArchivePath()) {
		return "", "", nil
	}
	file, status, whole := strings.Cut(strings.TrimSpace(string(raw)), " ")
	if err != nil || !whole {
		return "", "", err
	}
	return file, fmt.Sprintf("restore_command fails for %s with status %s, and the archive is the only source of WAL "+
		"(hint: repair the archive; to allow a promotion without the rest of it, delete %s)",
		file, status, cf.onlyArchivePath()), nil
}
