package files

import (
	"path/filepath"
	"strings"
)

// IsInside reports whether p is dir or lies in it.
func IsInside(dir, p string) bool {
	rel, err := filepath.Rel(dir, p)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, ".."+string(filepath.Separator))
}

// Resolve resolves the symbolic links in the part of p that exists.
func Resolve(p string) string {
	if p == "" || p == filepath.Dir(p) { // the root, or "."
		return p
	}
	if r, err := filepath.EvalSymlinks(p); err == nil {
		return r
	}
	return filepath.Join(Resolve(filepath.Dir(filepath.Clean(p))), filepath.Base(p))
}
