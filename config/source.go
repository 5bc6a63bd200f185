package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/knadh/koanf/v2"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
)

// Options says where the configuration is.
type Options struct {
	// Path is a YAML file, or a directory whose *.yml and *.yaml are merged in byte order of their
	// names. If it is empty or does not exist, only the environment is used.
	Path string
	// Environ is the process's environment, as os.Environ returns it. It may be nil.
	Environ []string
}

// sourceMerger merges documents with koanf by Patroni's rules. Later ones take precedence.
type sourceMerger struct {
	k    *koanf.Koanf
	tree *document.Tree
}

func newSourceMerger(source string) *sourceMerger {
	return &sourceMerger{koanf.New(document.Separator), document.NewTree(source)}
}

func (l *sourceMerger) add(t *document.Tree) error {
	merge := koanf.WithMergeFunc(func(src, dest map[string]any) error {
		overrideSecrets(src, dest)
		document.PatchMap(src, dest)
		return nil
	})
	if err := l.k.Load(mapProvider(t.Values), nil, merge); err != nil {
		return fmt.Errorf("merge %s: %w", t.Source, err)
	}
	l.tree.Adopt(t)
	return nil
}

func (l *sourceMerger) merged() *document.Tree {
	l.tree.Values = l.k.Raw()
	return l.tree
}

// mapProvider is a koanf provider for values that are already parsed.
type mapProvider map[string]any

func (d mapProvider) Read() (map[string]any, error) { return d, nil }

func (d mapProvider) ReadBytes() ([]byte, error) { return nil, errors.New("only Read is supported") }

// readSources reads and merges all sources of o.
func readSources(o Options) (*document.Tree, []Warning, error) {
	files, err := listFiles(o.Path)
	if err != nil {
		return nil, nil, err
	}
	var whole string
	for _, e := range o.Environ {
		if v, ok := strings.CutPrefix(e, envPrefix+"CONFIGURATION="); ok {
			whole = v
		}
	}
	var warnings []Warning
	if len(files) == 0 {
		if o.Path != "" {
			warnings = append(warnings, Warning{
				Source: o.Path,
				What:   "does not exist",
				Hint:   "the environment alone is the configuration",
			})
		}
		if whole != "" {
			t, w, err := yamlfile.Read(envPrefix+"CONFIGURATION", []byte(whole))
			return t, append(warnings, w...), err
		}
	} else if whole != "" {
		warnings = append(warnings, Warning{
			Source: "environment", Key: envPrefix + "CONFIGURATION",
			What: "ignored",
			Hint: "it is read only if there is no file",
		})
	}
	source := o.Path
	if len(files) == 0 || source == "" {
		source = "environment"
	}
	l := newSourceMerger(source)
	var errs []error
	add := func(t *document.Tree, w []Warning, err error) {
		warnings = append(warnings, w...)
		if err == nil {
			err = l.add(t)
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	for _, f := range files {
		add(yamlfile.ReadFile(f))
	}
	add(readEnv(o.Environ))
	if err := errors.Join(errs...); err != nil {
		return nil, warnings, err
	}
	t := l.merged()
	if len(t.Values) == 0 {
		return nil, nil, noConfigurationError(o.Path)
	}
	return t, warnings, nil
}

func noConfigurationError(path string) error {
	if path == "" {
		return &Error{
			Where: Where{},
			What:  "there is no configuration",
			Hint:  "name a YAML file, or set PATRONI_* variables",
		}
	}
	return &Error{
		Source: path,
		What:   "no such file or directory, and no PATRONI_* variable is set",
		Hint:   "check the path",
	}
}

// listFiles returns the files that path stands for, none if it does not exist.
func listFiles(path string) ([]string, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, yamlfile.Unreadable(path, err)
	case !info.IsDir():
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, yamlfile.Unreadable(path, err)
	}
	var files []string
	for _, e := range entries {
		name := filepath.Join(path, e.Name())
		if ext := filepath.Ext(name); ext != ".yml" && ext != ".yaml" {
			continue
		}
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			files = append(files, name)
		}
	}
	if len(files) == 0 {
		return nil, &Error{
			Source: path,
			What:   "the directory holds no *.yml and no *.yaml file",
			Hint:   "",
		}
	}
	slices.Sort(files)
	return files, nil
}

// osErrorText returns the operating system's error without the path, which the message already
// names.
func osErrorText(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	return err.Error()
}
