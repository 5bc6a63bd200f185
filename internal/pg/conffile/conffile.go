// Package conffile reads the postgresql.conf of a server that cannot be asked: it may be down, and
// its binaries may be uninstalled.
package conffile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/internal/files"
)

// Read returns what the files and their includes set, by names in lower case. A later file
// overrides an earlier one, and any may be missing. After an error, the result is incomplete.
func Read(paths ...string) (map[string]string, error) { return read(io.Discard, paths) }

// Digest changes with the text of the files and their includes, and with errors in reading them.
func Digest(paths ...string) string {
	h := sha256.New()
	if _, err := read(h, paths); err != nil {
		fmt.Fprint(h, err)
	}
	return string(h.Sum(nil))
}

func read(texts io.Writer, paths []string) (_ map[string]string, err error) {
	r := reader{values: map[string]string{}, isOpen: map[string]bool{}, texts: texts}
	for _, path := range paths {
		err = errors.Join(err, r.optionalFile(path))
	}
	return r.values, err
}

var (
	setting  = regexp.MustCompile(`^\s*([\w.]+)[\s=]*(?:'((?:[^'\\]|\\.|'')*)'|([^\s#]+))`)
	unescape = strings.NewReplacer(`\\`, `\`, `''`, `'`, `\'`, `'`)
)

type reader struct {
	values map[string]string
	isOpen map[string]bool
	texts  io.Writer // gets the text of each file
}

func (r reader) optionalFile(path string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return r.file(path)
}

func (r reader) file(path string) error {
	if r.isOpen[path] {
		return fmt.Errorf("%s includes itself", path)
	}
	r.isOpen[path] = true
	defer delete(r.isOpen, path)
	text, err := files.ReadFile(path, files.Text)
	_, _ = r.texts.Write(text) // a hash does not fail
	for line := range strings.Lines(string(text)) {
		if m := setting.FindStringSubmatch(line); m != nil {
			err = errors.Join(err, r.apply(filepath.Dir(path), strings.ToLower(m[1]), unescape.Replace(m[2])+m[3]))
		}
	}
	return err
}

func (r reader) apply(dir, name, value string) error {
	path := value
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	switch name {
	case "include":
		return r.file(path)
	case "include_if_exists":
		return r.optionalFile(path)
	case "include_dir":
		return r.directory(path)
	}
	r.values[name] = value
	return nil
}

func (r reader) directory(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if name := e.Name(); !e.IsDir() && name[0] != '.' && filepath.Ext(name) == ".conf" {
			err = errors.Join(err, r.file(filepath.Join(dir, name)))
		}
	}
	return err
}
