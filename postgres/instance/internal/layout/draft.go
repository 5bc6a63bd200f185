package layout

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Draft is a data directory under construction in a workspace. Its parts exist before it links to
// them, so it claims each one first. The claims count only while the draft is in the workspace.
type Draft struct {
	Own    *datadir.Dir // the member's
	Path   string
	Suffix string // of its siblings
}

// claim is a sibling, or with Major the subdirectory for that version in a location.
type claim struct {
	Path  string `json:"path"`
	Major int    `json:"major,omitempty"`
}

func claimsPath(dataDir string) string { return dataDir + ".parts" }

func readClaims(dataDir string) (all []claim, err error) {
	raw, err := os.ReadFile(claimsPath(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err = cmp.Or(err, json.Unmarshal(raw, &all)); err != nil {
		return nil, fmt.Errorf("read %s: %w", claimsPath(dataDir), err)
	}
	return all, nil
}

func (d Draft) claim(c claim) error {
	all, err := readClaims(d.Path)
	if err != nil {
		return err
	}
	raw, err := json.Marshal(append(all, c))
	if err != nil {
		return err
	}
	return disk.Write(claimsPath(d.Path), raw, 0o600)
}

// MakeSibling gives the draft an empty directory beside a location of the member.
func (d Draft) MakeSibling(l Location) error {
	path := l.Sibling(d.Suffix)
	if exists, err := disk.Lookup(path); err != nil {
		return err
	} else if exists {
		return fmt.Errorf("%s already exists (hint: move it elsewhere)", path)
	}
	if err := d.claim(claim{Path: path}); err != nil {
		return err
	}
	return makeSibling(l, d.Suffix)
}

// CheckFree fails if a tablespace's location has a subdirectory for that version.
func (l Location) CheckFree(major int) error {
	entries, err := os.ReadDir(l.Path)
	if taken := ofVersion(entries, major); len(taken) > 0 {
		return fmt.Errorf("the new version needs the name %s (hint: move that directory elsewhere)",
			filepath.Join(l.Path, taken[0].Name()))
	}
	return err
}

// ClaimVersion lets the draft create the subdirectory for that version in a tablespace's location.
func (d Draft) ClaimVersion(l Location, major int) error {
	if err := l.CheckFree(major); err != nil {
		return err
	}
	return d.claim(claim{Path: l.Real(), Major: major})
}

// MoveWAL moves the draft's pg_wal beside the member's WAL directory l, and links to it.
func (d Draft) MoveWAL(l Location) error {
	if err := d.MakeSibling(l); err != nil {
		return err
	}
	return d.Own.MoveWAL(filepath.Join(d.Path, WAL), l.Sibling(d.Suffix))
}

// RemoveUnlinked deletes the siblings that the complete draft has no link to.
func (d Draft) RemoveUnlinked() error {
	claims, errClaims := readClaims(d.Path)
	linked, err := Locations(d.Path)
	if err = cmp.Or(err, errClaims); err != nil {
		return err
	}
	return remove(d.Own, slices.DeleteFunc(claims, func(c claim) bool {
		return slices.ContainsFunc(linked, func(l Location) bool { return l.Real() == c.Path })
	}))
}
