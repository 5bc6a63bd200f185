package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// BackupFiles is a data directory that was restored from another cluster's backup. PostgreSQL
// cannot be asked for its settings, because they may include files of a host that is lost.
type BackupFiles string

// paths lists the files with parameters. A later one overrides an earlier one.
func (b BackupFiles) paths() (all []string) {
	for _, pattern := range []string{
		"postgresql.base.conf", "postgresql.base.conf" + backupSuffix, "*/*.conf", "postgresql.conf",
		"postgresql.conf" + backupSuffix, "postgresql" + privateSuffix + backupSuffix, "postgresql.auto.conf",
	} {
		names, _ := fs.Glob(os.DirFS(string(b)), pattern) // the patterns are valid
		for _, name := range names {
			path := filepath.Join(string(b), name)
			if !isLink(path) && !isLink(filepath.Dir(path)) { // those files are not the backup's
				all = append(all, path)
			}
		}
	}
	return all
}

// Parameters returns what the files set.
func (b BackupFiles) Parameters() (map[string]string, error) {
	all := map[string]string{}
	for _, path := range b.paths() {
		raw, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read the settings of the backup: %w", err)
		}
		for line := range strings.Lines(string(raw)) {
			if m := activeSetting.FindStringSubmatch(line); m != nil {
				all[strings.ToLower(m[1])] = unquoteConf(m[2])
			}
		}
	}
	return all, nil
}

var activeSetting = regexp.MustCompile(`^\s*([\w.]+)[\s=]+('(?:[^'\\]|\\.|'')*'|[^\s#]+)`)

// HasHBA reports whether there are access rules that a server would run with.
func (b BackupFiles) HasHBA() bool {
	path := filepath.Join(string(b), "pg_hba.conf")
	return disk.SurelyExists(path) || disk.SurelyExists(path+backupSuffix)
}

// Unset removes those parameters from all files, and the ones that name other members or steer a
// recovery.
func (b BackupFiles) Unset(mode fs.FileMode, names ...string) (err error) {
	names = slices.Concat(names, recoveryNames, []string{standbySlots})
	for _, path := range b.paths() {
		_, errFile := stripSettings(path, mode, names)
		err = errors.Join(err, errFile)
	}
	return err
}
