// Package manual finds the pages of the manual for the tests that check them.
package manual

import (
	"io/fs"
	"path/filepath"
	"testing"
)

// Pages returns the README and each page below docs. root is the path of the repository.
func Pages(t testing.TB, root string) []string {
	t.Helper()
	pages := []string{filepath.Join(root, "README.md")}
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil {
		t.Fatalf("list the pages: %v", err)
	}
	return pages
}
