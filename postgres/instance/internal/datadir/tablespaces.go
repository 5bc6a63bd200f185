package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
)

// Tablespace is a tablespace of a data directory, or of another server.
type Tablespace struct {
	OID      string
	Location string // may be a link to it
}

// A line of tablespace_map. A backslash escapes a line end or another backslash in the location.
var (
	mapLine   = regexp.MustCompile(`(?ms)^(\d+) ((?:\\.|[^\\\r\n])+)`)
	mapEscape = regexp.MustCompile(`(?s)\\(.)`)
)

// Tablespaces lists those in pg_tblspc, and those that the first start of a backup will link to.
func (d *Dir) Tablespaces() (all []Tablespace, err error) {
	links := d.Under("pg_tblspc")
	entries, errLinks := os.ReadDir(links)
	listed, errMap := os.ReadFile(d.Under("tablespace_map"))
	for _, err := range []error{errLinks, errMap} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list the tablespaces: %w", err)
		}
	}
	for _, e := range entries {
		all = append(all, Tablespace{OID: e.Name(), Location: filepath.Join(links, e.Name())})
	}
	for _, m := range mapLine.FindAllStringSubmatch(string(listed), -1) {
		all = append(all, Tablespace{OID: m[1], Location: mapEscape.ReplaceAllString(m[2], "$1")})
	}
	return all, nil
}
