package conf

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var includedPath = regexp.MustCompile(`(?mi)^\s*include(?:_dir|_if_exists)?\s*=?\s*'([^']+)'`)

// IncludedLinks lists the links in the data directory through which the configuration includes
// files, such as conf.d. pg_rewind fails at them, and a clone lacks them and does not start.
func (cf *Files) IncludedLinks() (names []string) {
	entries, _ := os.ReadDir(cf.Dir) // the start reports a folder or a file that cannot be read
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".conf" {
			continue
		}
		settings, _ := os.ReadFile(filepath.Join(cf.Dir, e.Name()))
		for _, m := range includedPath.FindAllSubmatch(settings, -1) {
			if name := cf.firstLink(string(m[1])); name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// firstLink is the first link in the data directory on the way to an included path; "" if none.
func (cf *Files) firstLink(path string) (name string) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(cf.Dir, path)
	}
	inside, err := filepath.Rel(cf.Data.Path, path)
	if err != nil || inside == "." || !filepath.IsLocal(inside) {
		return ""
	}
	for part := range strings.SplitSeq(inside, "/") {
		if name = filepath.Join(name, part); isLink(cf.Data.Under(name)) {
			return name
		}
	}
	return ""
}
