package disk

import (
	"os"
	"path/filepath"
	"strings"
)

// Glob returns the sorted paths of the entries of a folder whose names match pattern. Unlike
// filepath.Glob, it takes the folder's own path literally. An unreadable folder has no entries.
func Glob(folder, pattern string) []string { return matching(folder, "", pattern) }

// Siblings is Glob for the paths that consist of path and an ending that matches pattern.
func Siblings(path, pattern string) []string {
	return matching(filepath.Dir(path), filepath.Base(path), pattern)
}

func matching(folder, prefix, pattern string) (paths []string) {
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		rest, hasPrefix := strings.CutPrefix(e.Name(), prefix)
		if ok, _ := filepath.Match(pattern, rest); ok && hasPrefix { // the patterns are constants
			paths = append(paths, filepath.Join(folder, e.Name()))
		}
	}
	return paths
}
