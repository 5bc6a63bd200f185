package layout

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// The entries of a data directory that lead to other volumes.
const (
	WAL         = "pg_wal"
	Tablespaces = "pg_tblspc"
)

// Location is a directory that a data directory links to.
type Location struct {
	Link string // pg_wal, or pg_tblspc/OID
	Path string // what the link says, made absolute
}

// IsWAL is false for a tablespace.
func (l Location) IsWAL() bool { return l.Link == WAL }

// OID is that of the tablespace.
func (l Location) OID() string { return filepath.Base(l.Link) }

// Real is Path with links resolved, if it exists.
func (l Location) Real() string {
	real, _ := filepath.EvalSymlinks(l.Path) // those who need it report that it is missing
	return cmp.Or(real, l.Path)
}

// Sibling names the directory in which DATADIR+suffix has its part.
func (l Location) Sibling(suffix string) string { return l.Real() + suffix }

func (l Location) String() string {
	if l.IsWAL() {
		return "the WAL directory " + l.Path
	}
	return "the tablespace in " + l.Path
}

// Locations lists those of a data directory. One that does not exist has none.
func Locations(dataDir string) (all []Location, err error) {
	links := []string{WAL}
	entries, err := os.ReadDir(filepath.Join(dataDir, Tablespaces))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the tablespaces: %w", err)
	}
	for _, e := range entries {
		if _, err := strconv.ParseUint(e.Name(), 10, 32); err == nil {
			links = append(links, Tablespaces+"/"+e.Name())
		}
	}
	for _, link := range links {
		path := filepath.Join(dataDir, link)
		to, err := os.Readlink(path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.EINVAL) { // it is no link
			continue
		}
		if err != nil {
			return nil, err
		}
		from := Location{Path: filepath.Dir(path)}.Real()
		all = append(all, Location{Link: link, Path: filepath.Clean(disk.Under(from, to))})
	}
	return all, nil
}

// errMissing is also what a volume looks like that is not mounted.
var errMissing = errors.New("is missing or empty")

// Part returns the name of the part in l of a data directory with that version. For the WAL it is
// empty: the part is the location itself.
func (l Location) Part(major int) (string, error) {
	entries, err := os.ReadDir(l.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	placeholder := "archive_status"
	if !l.IsWAL() {
		entries, placeholder = ofVersion(entries, major), versionPrefix(major)+"lost"
	}
	switch {
	case len(entries) == 0:
		return "", fmt.Errorf("%s %w (hint: is its volume mounted? Only if its files are lost: mkdir -p %s)",
			l, errMissing, filepath.Join(l.Path, placeholder))
	case l.IsWAL():
		return "", nil
	case len(entries) > 1 || !entries[0].IsDir():
		return "", fmt.Errorf("%s must have exactly one subdirectory named %s*, and no link", l, versionPrefix(major))
	}
	return entries[0].Name(), nil
}

// versionPrefix begins a tablespace's subdirectory for that version.
func versionPrefix(major int) string { return fmt.Sprintf("PG_%d_", major) }

func ofVersion(entries []fs.DirEntry, major int) []fs.DirEntry {
	isOther := func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), versionPrefix(major)) }
	return slices.DeleteFunc(entries, isOther)
}

// Parts lists the parts of a complete data directory, as paths relative to it.
func Parts(dataDir string) (names []string, err error) {
	all, err := Locations(dataDir)
	for _, l := range all {
		part, err := l.Part(binaries.OfData(dataDir))
		if err != nil {
			return nil, err
		}
		names = append(names, filepath.Join(l.Link, part))
	}
	return names, err
}

// majorOf is the version of the member's data, even if those are incomplete.
func majorOf(own *datadir.Dir) int { return cmp.Or(binaries.OfData(own.Path), own.Major()) }

const howToMove = "(hint: move its contents into a subdirectory once, as docs/reference/layouts.md describes)"

// Check fails unless the member's data directory and all its parts can be put aside.
func Check(own *datadir.Dir) error {
	if disk.IsMountPoint(own.Base()) {
		return fmt.Errorf("the data directory %s is a mount point, which cannot be renamed %s", own.Base(), howToMove)
	}
	if err := disk.MakeWritable(filepath.Dir(own.Base())); err != nil {
		return fmt.Errorf("the other data are kept beside the data directory: %w", err)
	}
	all, err := Locations(own.Path)
	for _, l := range all {
		err = cmp.Or(err, l.Check(own))
	}
	return err
}

// Check fails unless a location of the member can have a sibling, and its part can be moved there.
func (l Location) Check(own *datadir.Dir) error {
	if _, err := l.Part(majorOf(own)); err != nil {
		return err
	}
	return l.checkPlace(own)
}

// CheckUnused is Check for a location that the member has no link to yet.
func (l Location) CheckUnused(own *datadir.Dir) error {
	switch entries, err := os.ReadDir(l.Path); {
	case err != nil:
		return fmt.Errorf("%w (hint: is its volume mounted?)", err)
	case len(entries) > 0:
		return fmt.Errorf("%s is not empty (hint: its files may have commits that were not archived; move them "+
			"elsewhere, and restore again)", l)
	}
	return l.checkPlace(own)
}

func (l Location) checkPlace(own *datadir.Dir) error {
	real := l.Real()
	if disk.IsMountPoint(real) {
		return fmt.Errorf("%s is a mount point, so nothing can be kept beside it %s", l, howToMove)
	}
	if err := disk.MakeWritable(filepath.Dir(real)); err != nil {
		return fmt.Errorf("nothing can be kept beside %s: %w", l, err)
	}
	if other := own.UsedByAnother(real); other != "" {
		return fmt.Errorf("%s is also used by %s", l, other)
	}
	return cmp.Or(l.checkNotNested(own), l.checkOnlyWAL())
}

func (l Location) checkNotNested(own *datadir.Dir) error {
	others, err := Locations(own.Path)
	for _, other := range append(others, Location{Path: own.Path}) {
		if other.Link != l.Link && overlap(l.Real(), other.Real()) {
			return fmt.Errorf("%s overlaps with %s (hint: move it to a directory of its own, as "+
				"docs/reference/layouts.md describes)", l, other.Path)
		}
	}
	return err
}

// overlap reports whether one of two clean paths is the other, or lies in it.
func overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// checkOnlyWAL protects other files, such as an archive: they would be deleted with the former WAL.
func (l Location) checkOnlyWAL() error {
	if !l.IsWAL() {
		return nil
	}
	entries, err := os.ReadDir(l.Path)
	for _, e := range entries {
		if !datadir.IsWALEntry(e.Name()) {
			return fmt.Errorf("%s contains %s, which is not a WAL file (hint: move it elsewhere)", l, e.Name())
		}
	}
	return err
}
