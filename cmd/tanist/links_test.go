package main

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/manual"
)

var (
	codeBlock      = regexp.MustCompile("(?s)```.*?```")
	markdownLink   = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading        = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	projectPath    = regexp.MustCompile("`((?:docs|examples|internal|systemd)/[\\w./-]+)`")
	nonAnchorChars = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	pagePath       = regexp.MustCompile(`\b(docs/[a-z/-]+\.md)(?:#([a-z][a-z0-9_-]*))?`)
)

// TestLinksOfThePages follows each link between pages to its file and heading, and looks for each
// file of the project that a page names.
func TestLinksOfThePages(t *testing.T) {
	root := filepath.Join("..", "..")
	pages, _ := filepath.Glob(filepath.Join(root, "*.md"))
	releases, _ := filepath.Glob(filepath.Join(root, "release-notes", "*.md"))
	pages = slices.Compact(slices.Sorted(slices.Values(slices.Concat(pages, releases, manual.Pages(t, root)))))
	if len(pages) < 10 {
		t.Fatalf("only %d pages", len(pages))
	}
	for _, page := range pages {
		text := readPage(t, page)
		for _, m := range markdownLink.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: the link %s leads nowhere", page, m[1])
			} else if anchor != "" && !anchors(readPage(t, target))[anchor] {
				t.Errorf("%s: %s has no heading #%s", page, target, anchor)
			}
		}
		for _, m := range projectPath.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil && !strings.Contains(m[1], "NAME") {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
}

// readPage returns a page without its blocks of code, where brackets and # mean something else.
func readPage(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

// anchors are the names that GitHub gives to a page's headings.
func anchors(text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		all[strings.ReplaceAll(nonAnchorChars.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return all
}

// TestPagesThatCodeNames follows each path of a page in a message, a comment or a packaged file.
func TestPagesThatCodeNames(t *testing.T) {
	root := filepath.Join("..", "..")
	named := 0
	err := filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", "bin", "out"}, entry.Name()) {
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() || filepath.Ext(file) == ".md" {
			return nil
		}
		text, err := os.ReadFile(file)
		for _, m := range pagePath.FindAllStringSubmatch(string(text), -1) {
			named++
			page, anchor := filepath.Join(root, m[1]), m[2]
			if _, err := os.Stat(page); err != nil {
				t.Errorf("%s names %s, which does not exist", file, m[1])
			} else if anchor != "" && !anchors(readPage(t, page))[anchor] {
				t.Errorf("%s: %s has no heading #%s", file, m[1], anchor)
			}
		}
		return err
	})
	if err != nil || named == 0 {
		t.Errorf("%d paths of pages were found: %v", named, err)
	}
}

// TestPagesThatReleasesName keeps the pages to which released programs, units and packages send
// their users.
func TestPagesThatReleasesName(t *testing.T) {
	for _, name := range strings.Fields(`applications configuration install keys kubernetes major-upgrade
		monitoring patroni security service tanistctl`) {
		if _, err := os.Stat("../../docs/" + name + ".md"); err != nil {
			t.Error(err)
		}
	}
}

// TestIndexLinksEachPage finds pages that no reader would.
func TestIndexLinksEachPage(t *testing.T) {
	index := readPage(t, "../../docs/README.md")
	for _, page := range manual.Pages(t, "../..") {
		name, isBelowDocs := strings.CutPrefix(filepath.ToSlash(page), "../../docs/")
		isLinked := strings.Contains(index, "]("+name+")") || strings.Contains(index, "]("+path.Dir(name)+")")
		isPointer := strings.HasPrefix(readPage(t, page), "This page has moved")
		if isBelowDocs && name != "README.md" && !isLinked && !isPointer {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}
