package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Volumes, orchestrators, copies and power losses leave a data directory in states that PostgreSQL
// rejects, although nothing of value is missing. Provably harmless problems are repaired before a
// server or pg_rewind runs. The others get a hint.

// Tidy repairs the data directory. No server may be running on it.
func (d *Dir) Tidy() error {
	return errors.Join(d.restrictMode(), d.makeFolders(), d.clearZeroedAutoConf(), d.putRecoveryConfAside())
}

// restrictMode removes permissions that PostgreSQL does not allow. A volume may get mode 0777 or
// 2770 at each mount.
func (d *Dir) restrictMode() error {
	info, err := os.Stat(d.Path)
	if err != nil || info.Mode().Perm()&0o027 == 0 {
		return err
	}
	mode := info.Mode().Perm() &^ 0o027
	d.Log.Info("restricted the permissions of the data directory: other users had access",
		"was", fmt.Sprintf("%04o", info.Mode().Perm()), "is", fmt.Sprintf("%04o", mode))
	return os.Chmod(d.Path, mode)
}

// transientFolders hold nothing that a stopped server needs: pg_basebackup skips their contents
// (PostgreSQL documentation, "Backing Up the Data Directory").
var transientFolders = []string{"pg_dynshmem", "pg_notify", "pg_serial", "pg_snapshots", "pg_stat_tmp", "pg_subtrans"}

// unusedFolders are empty in every server that is down, so that only a copy without empty folders
// lacks them all.
var unusedFolders = []string{"pg_dynshmem", "pg_serial", "pg_snapshots"}

// otherFolders may be empty. If only they are missing, their contents may have been lost too.
var otherFolders = []string{
	"pg_commit_ts", "pg_logical", "pg_logical/mappings", "pg_logical/snapshots",
	"pg_replslot", "pg_stat", "pg_tblspc", "pg_twophase",
}

// makeFolders recreates empty folders that a copy skipped, as git, object stores and some rsync
// options do.
func (d *Dir) makeFolders() error {
	want := transientFolders
	if len(d.missing(unusedFolders)) == len(unusedFolders) {
		want = append(append([]string{}, transientFolders...), otherFolders...)
	}
	lacking := d.missing(want)
	if len(lacking) == 0 {
		return nil
	}
	info, err := os.Stat(d.Path)
	if err != nil {
		return err
	}
	for _, name := range lacking {
		if err := os.Mkdir(filepath.Join(d.Path, name), info.Mode().Perm()); err != nil {
			return fmt.Errorf("create a directory that is missing from the copy: %w", err)
		}
	}
	d.Log.Info("created empty directories that were missing from the data directory", "folders", lacking)
	return disk.SyncFolder(d.Path)
}

func (d *Dir) missing(names []string) []string {
	var lacking []string
	for _, n := range names {
		if !disk.SurelyExists(filepath.Join(d.Path, n)) {
			lacking = append(lacking, n)
		}
	}
	return lacking
}

// clearZeroedAutoConf empties a postgresql.auto.conf that a power loss filled with zeros, which
// PostgreSQL cannot parse.
func (d *Dir) clearZeroedAutoConf() error {
	path := filepath.Join(d.Path, "postgresql.auto.conf")
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && (len(raw) == 0 || strings.Trim(string(raw), "\x00") != "") {
		return nil
	}
	if err != nil {
		return err
	}
	d.Log.Warn("postgresql.auto.conf contains only zero bytes and is emptied: "+
		"settings made by ALTER SYSTEM are lost", "bytes", len(raw))
	return disk.Write(path, nil, d.FileMode())
}

// putRecoveryConfAside renames the recovery.conf of PostgreSQL 11 and older, because later versions
// refuse to start with it. The agent writes all recovery settings itself.
func (d *Dir) putRecoveryConfAside() error {
	path := filepath.Join(d.Path, "recovery.conf")
	if !disk.MayExist(path) {
		return nil
	}
	d.Log.Warn("recovery.conf is not supported by this version of PostgreSQL: " +
		"it is renamed to recovery.conf.old; move its settings to recovery_conf")
	return os.Rename(path, path+".old")
}
