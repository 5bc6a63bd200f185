package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Local holds the machine-specific files of a data directory, which a copy of another server would
// replace. It is saved next to the directory before a rewind or a wipe, and kept until the next
// successful start, so that it survives an interruption.
type Local struct {
	WAL   string      `json:"wal,omitempty"` // the folder that pg_wal links to
	Files []localFile `json:"files,omitempty"`
	// Included are directories of include_dir. All of the member's *.conf in them are in Files.
	Included []string `json:"included,omitempty"`
}

// localFile is a small file, or a link.
type localFile struct {
	Name    string      `json:"name"` // relative to the data directory
	Link    string      `json:"link,omitempty"`
	Mode    fs.FileMode `json:"mode,omitempty"`
	Content []byte      `json:"content,omitempty"`
}

const localSuffix = ".local-files"

func (d *Dir) localPath() string { return d.Beside(localSuffix) }

// SaveLocal saves the location of pg_wal and those of files that exist in the data directory. It
// replaces what was saved before. A trailing slash marks a directory for Local.Included.
func (d *Dir) SaveLocal(files []string) error {
	if err := d.ForgetLocal(); err != nil {
		return err
	}
	l := Local{WAL: d.LinkedWAL()}
	for _, path := range files {
		name, ok := d.inside(filepath.Clean(path))
		if !ok {
			continue
		}
		if strings.HasSuffix(path, "/") && isFolder(d.Under(name)) {
			l.Included = append(l.Included, name)
		} else if f, err := d.readLocalFile(name); err == nil {
			l.Files = append(l.Files, f)
		} else if !errors.Is(err, fs.ErrNotExist) {
			d.Log.Warn("a file of this member cannot be kept: the copy may replace it", "error", err)
		}
	}
	if l.WAL == "" && len(l.Files) == 0 {
		return nil
	}
	raw, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return disk.Write(d.localPath(), raw, 0o600)
}

// OwnLinks lists the links by which a machine keeps its configuration or its log elsewhere, such as
// a postgresql.auto.conf that leads to /dev/null. pg_rewind fails at them, and a clone lacks them.
func (d *Dir) OwnLinks() (names []string) {
	entries, _ := os.ReadDir(d.Path) // the copy reports a directory that cannot be read
	for _, e := range entries {
		name := e.Name()
		if e.Type()&fs.ModeSymlink != 0 && (filepath.Ext(name) == ".conf" || slices.Contains(logFolders, name)) {
			names = append(names, name)
		}
	}
	return names
}

// logFolders are the usual values of log_directory.
var logFolders = []string{"log", "pg_log"}

// LinkedWAL is the folder that pg_wal links to; "" if it is no link.
func (d *Dir) LinkedWAL() string {
	to, err := os.Readlink(filepath.Join(d.Path, "pg_wal"))
	if err != nil {
		return ""
	}
	return d.Under(to)
}

// inside returns the name of a file relative to the data directory, if its folder really is in
// there.
func (d *Dir) inside(path string) (name string, ok bool) {
	folder, err := filepath.EvalSymlinks(filepath.Dir(d.Under(path)))
	if err != nil {
		return "", false
	}
	name, err = filepath.Rel(d.Real(), filepath.Join(folder, filepath.Base(path)))
	return name, err == nil && filepath.IsLocal(name)
}

func (d *Dir) readLocalFile(name string) (localFile, error) {
	f, path := localFile{Name: name}, d.Under(name)
	info, err := os.Lstat(path)
	if err != nil {
		return f, err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		f.Link, err = os.Readlink(path)
		return f, err
	}
	f.Mode = info.Mode().Perm()
	if st, ok := info.Sys().(*syscall.Stat_t); ok && int(st.Uid) != os.Geteuid() {
		f.Mode = 0o600 // it will be ours, and PostgreSQL lets the group read only a key of root
	}
	f.Content, err = os.ReadFile(path)
	return f, err
}

// ReadLocal returns what SaveLocal saved, which may be nothing.
func (d *Dir) ReadLocal() (l Local, err error) {
	raw, err := os.ReadFile(d.localPath())
	if err == nil {
		err = json.Unmarshal(raw, &l)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l, fmt.Errorf("read %s: %w (hint: delete it to continue with the files of the source)",
			d.localPath(), err)
	}
	return l, nil
}

// MakeLocalWritable replaces the files with writable copies, because pg_rewind fails on a link or a
// read-only file. They are not removed, as pg_rewind may need them to log in.
func (d *Dir) MakeLocalWritable(l Local) error {
	for _, f := range l.Files {
		content, err := os.ReadFile(d.Under(f.Name))
		if err == nil {
			err = disk.Write(d.Under(f.Name), content, 0o600)
		} else if f.Link != "" { // to a folder, or to nothing
			err = d.replaceLinkedFolder(f.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceLinkedFolder replaces a link to a folder with a folder that has copies of its
// configuration files: pg_rewind asks postgres for restore_command. A link to nothing is removed.
func (d *Dir) replaceLinkedFolder(name string) error {
	path := d.Under(name)
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return d.Remove(name)
	}
	if isFolder(path) { // an earlier attempt has replaced it
		return nil
	}
	if err := d.Remove(name); err != nil {
		return err
	}
	entries, err := os.ReadDir(target)
	if err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() && filepath.Ext(e.Name()) == ".conf" {
			if err := disk.Copy(filepath.Join(target, e.Name()), filepath.Join(path, e.Name()), 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

// isFolder reports whether path is a folder, and not a link to one.
func isFolder(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

// RestoreLocal puts the files back, in place of those that a copy has brought.
func (d *Dir) RestoreLocal(l Local) error {
	for _, f := range l.Files {
		if err := d.restoreLocalFile(f); err != nil {
			return fmt.Errorf("put back this member's %s from %s: %w", f.Name, d.localPath(), err)
		}
	}
	return nil
}

// ClearIncluded deletes the *.conf files that a new copy has in the directories l.Included, where
// the source's entries would collide with the member's. RestoreLocal must follow.
func (d *Dir) ClearIncluded(l Local) (err error) {
	for _, name := range l.Included {
		err = errors.Join(err, os.MkdirAll(d.Under(name), 0o700))
		for _, path := range disk.Glob(d.Under(name), "*.conf") {
			if isFolder(d.Under(name)) && !isFolder(path) { // never follow a link that the copy has
				err = errors.Join(err, os.Remove(path))
			}
		}
	}
	return err
}

func (d *Dir) restoreLocalFile(f localFile) error {
	path := d.Under(f.Name)
	now, err := d.readLocalFile(f.Name)
	if err == nil && now.Link == f.Link && now.Mode == f.Mode && string(now.Content) == string(f.Content) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if f.Link == "" {
		return disk.Write(path, f.Content, f.Mode)
	}
	if isFolder(path) { // it holds the logs or settings of the source
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return disk.Link(f.Link, path)
}

// ForgetLocal deletes what SaveLocal saved.
func (d *Dir) ForgetLocal() error {
	if err := os.Remove(d.localPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
