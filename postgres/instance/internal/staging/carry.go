package staging

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A restore takes back the data, not the settings. So the new data directory gets the member's
// present configuration files, certificates and links.

// statePrefixes begin the names of files that describe the data, or a server that ran on them.
var statePrefixes = []string{
	"PG_VERSION", "backup_label", "backup_manifest", "tablespace_map", "postmaster.", "current_logfiles", "promote",
	"standby.signal", "recovery.signal", "tanist.", "core", ".s.PGSQL.",
}

// settingEndings are those of the files that are carried from a subdirectory, such as conf.d. Other
// files there may be the data of an extension.
var settingEndings = []string{".conf", ".crt", ".key", ".pem", ".crl"}

// carrySettings links those files of the data directory from into the data directory to. Hard links
// need no space on a full disk.
func carrySettings(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		name := e.Name()
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		isData := name == "base" || name == "global" || hasPrefix("pg_") && name != "pg_log" && filepath.Ext(name) == ""
		switch {
		case isData, name == "lost+found", slices.ContainsFunc(statePrefixes, hasPrefix):
		case e.IsDir():
			err = cmp.Or(err, carryFolder(filepath.Join(from, name), filepath.Join(to, name)))
		default:
			err = cmp.Or(err, carryFile(e, from, to))
		}
	}
	return cmp.Or(err, disk.SyncFolder(to))
}

func carryFolder(from, to string) error {
	if _, err := os.Readlink(to); err == nil { // the files behind an old link are not ours to replace
		if err := os.Remove(to); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(from)
	if err = cmp.Or(err, os.MkdirAll(to, 0o700)); err != nil {
		return err
	}
	for _, path := range disk.Glob(to, "*.conf") { // include_dir would read them
		err = cmp.Or(err, os.Remove(path))
	}
	for _, e := range entries {
		if !e.IsDir() && slices.Contains(settingEndings, filepath.Ext(e.Name())) {
			err = cmp.Or(err, carryFile(e, from, to))
		}
	}
	return cmp.Or(err, disk.SyncFolder(to))
}

// carryFile links a file or a symbolic link. It copies a file of another user, which Linux does not
// let the agent link.
func carryFile(e fs.DirEntry, from, to string) error {
	if !e.Type().IsRegular() && e.Type()&fs.ModeSymlink == 0 {
		return nil
	}
	from, to = filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
	if err := os.RemoveAll(to); err != nil || os.Link(from, to) == nil {
		return err
	}
	if target, err := os.Readlink(from); err == nil {
		return os.Symlink(target, to)
	}
	if err := disk.Copy(from, to, 0o600); !os.IsPermission(err) {
		return err
	}
	return nil // the server could not read it either
}
