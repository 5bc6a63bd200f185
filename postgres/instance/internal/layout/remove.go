package layout

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// RemoveParts deletes what a directory beside the member's has on other volumes. The caller deletes
// that directory afterwards: once it is gone or has been renamed, nothing is deleted for it.
func RemoveParts(own *datadir.Dir, dataDir string) error {
	claims, err := claimsOf(own, dataDir)
	if err != nil {
		return err
	}
	return remove(own, claims)
}

// Owned lists the directories that RemoveParts would delete, as far as they can be found.
func Owned(own *datadir.Dir, dataDir string) (paths []string) {
	claims, _ := claimsOf(own, dataDir)
	for _, c := range claims {
		found, _ := c.paths()
		paths = append(paths, slices.DeleteFunc(found, func(path string) bool { return !disk.SurelyExists(path) })...)
	}
	return paths
}

func claimsOf(own *datadir.Dir, dataDir string) ([]claim, error) {
	if !disk.MayExist(dataDir) {
		return nil, nil
	}
	claims, errClaims := readClaims(dataDir)
	linked, err := Locations(dataDir)
	for _, l := range linked {
		if _, isSibling := homeOf(own, dataDir, l); isSibling && !slices.Contains(claims, claim{Path: l.Path}) {
			claims = append(claims, claim{Path: l.Path})
		}
		// Without the link, nothing would know of that sibling any more.
		beside, _ := os.ReadDir(filepath.Dir(l.Path))
		if len(beside) == 0 && strings.HasSuffix(l.Path, suffixOf(own, dataDir)) {
			err = fmt.Errorf("%s cannot be found (hint: is its volume mounted? If it is permanently gone, delete the "+
				"link %s)", l, filepath.Join(dataDir, l.Link))
		}
	}
	return claims, cmp.Or(err, errClaims)
}

func (c claim) paths() (paths []string, err error) {
	if c.Major == 0 && IsMarked(c.Path) {
		return []string{c.Path}, nil
	}
	if c.Major == 0 {
		return nil, nil
	}
	entries, err := os.ReadDir(c.Path)
	for _, e := range ofVersion(entries, c.Major) {
		paths = append(paths, filepath.Join(c.Path, e.Name()))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return paths, err
}

func remove(own *datadir.Dir, claims []claim) error {
	for _, c := range claims { // all of them first, so that a refusal leaves the data whole
		if err := cmp.Or(c.checkUnused(own), c.checkMounted(own)); err != nil {
			return err
		}
	}
	for _, c := range claims {
		paths, err := c.paths()
		for _, path := range paths {
			err = cmp.Or(err, os.RemoveAll(path), disk.SyncFolder(filepath.Dir(path)), Unmark(path))
		}
		if err != nil {
			return fmt.Errorf("delete the files in %s: %w", c.Path, err)
		}
	}
	return nil
}

// checkMounted keeps the claim of a subdirectory while its location is empty, and the member misses
// a tablespace too. Without the claim, that subdirectory would stay in the location for ever.
func (c claim) checkMounted(own *datadir.Dir) error {
	if entries, _ := os.ReadDir(c.Path); c.Major == 0 || len(entries) > 0 { // paths reports other errors
		return nil
	}
	if _, err := Parts(own.Path); errors.Is(err, errMissing) {
		return fmt.Errorf("%s %w (hint: is its volume mounted?)", c.Path, errMissing)
	}
	return nil
}

// checkUnused is for an operator who has renamed directories or changed links by hand.
func (c claim) checkUnused(own *datadir.Dir) error {
	live, err := Locations(own.Path)
	if c.Major != 0 && c.Major != majorOf(own) {
		return err
	}
	real := Location{Path: c.Path}.Real()
	for _, l := range append(live, Location{Path: own.Path}) {
		if overlap(l.Real(), real) {
			return fmt.Errorf("%s is not deleted, because the member's data directory uses %s", c.Path, l.Path)
		}
	}
	if other := own.UsedByAnother(real); other != "" {
		return fmt.Errorf("%s is not deleted, because it is used by %s", c.Path, other)
	}
	return err
}
