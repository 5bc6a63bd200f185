package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// tree has the contents of files by their paths below a prefix, such as /usr/local.
type tree map[string][]byte

func (t tree) names() []string { return slices.Sorted(maps.Keys(t)) }

func modeOf(name string) fs.FileMode {
	if path.Base(path.Dir(name)) == "bin" || path.Base(name) == "service-address" {
		return 0o755
	}
	return 0o644
}

const docDir = "share/doc/tanist"

// source names files of the repository, and the folder that they are installed in.
type source struct{ pattern, dir string }

var (
	toolSources = []source{
		{"LICENSE", docDir}, {"docs/tanistctl.md", docDir + "/docs"},
		{"docs/reference/tanistctl.md", docDir + "/docs/reference"},
	}
	agentSources = []source{
		{"*.md", docDir}, {"release-notes/*.md", docDir + "/release-notes"}, {"docs/*.md", docDir + "/docs"},
		{"docs/*.png", docDir + "/docs"}, {"docs/*.svg", docDir + "/docs"},
		{"docs/reference/*.md", docDir + "/docs/reference"}, {"docs/internals/*.md", docDir + "/docs/internals"},
		{"docs/internals/decisions/*.md", docDir + "/docs/internals/decisions"},
		{"docs/internals/safety/*.md", docDir + "/docs/internals/safety"},
		{"systemd/*.service", "lib/systemd/system"},
		{"packaging/patroni.sample.yml", "share/tanist"}, {"config/schema.json", "share/tanist"},
		{"contrib/monitoring/*", "share/tanist/monitoring"},
		{"examples/serviceaddress/service-address", "share/tanist"},
	}
)

// contents returns what is installed on a platform.
func (b *builder) contents(p platform) (tree, error) {
	programs, err := b.compile(p)
	if err != nil {
		return nil, err
	}
	sources := slices.Concat(toolSources, []source{{programs + "*", "bin"}})
	if p.os() == "linux" {
		sources = append(sources, agentSources...)
	}
	files := tree{}
	for _, s := range sources {
		if err := files.copy(s); err != nil {
			return nil, err
		}
	}
	for _, program := range p.programs() {
		if err := b.addGenerated(files, program, p); err != nil {
			return nil, err
		}
	}
	files[docDir+"/THIRD-PARTY-LICENSES"], err = thirdPartyLicenses(p)
	return files, err
}

func (t tree) copy(s source) (err error) {
	names, _ := filepath.Glob(s.pattern) // the patterns are well formed
	if len(names) == 0 {
		return fmt.Errorf("there is no file %s", s.pattern)
	}
	for _, name := range names {
		if t[path.Join(s.dir, filepath.Base(name))], err = os.ReadFile(name); err != nil {
			return err
		}
	}
	return nil
}

// addGenerated adds the manual page and the completions, which this machine's build prints.
func (b *builder) addGenerated(files tree, program string, p platform) error {
	native, err := b.compile(platform("linux/" + runtime.GOARCH))
	if err != nil {
		return err
	}
	commands := map[string][]string{
		"share/man/man1/%s.1.gz":                  {"man", "--date", b.date.Format(time.DateOnly)},
		"share/bash-completion/completions/%s":    {"completion", "bash"},
		"share/zsh/site-functions/_%s":            {"completion", "zsh"},
		"share/fish/vendor_completions.d/%s.fish": {"completion", "fish"},
	}
	if p.os() == "windows" {
		commands = map[string][]string{"share/powershell/%s.ps1": {"completion", "powershell"}}
	}
	for name, args := range commands {
		text, err := output(exec.Command(native+program, args...))
		if err != nil {
			return err
		}
		if strings.HasSuffix(name, ".gz") {
			text = compress(text)
		}
		files[fmt.Sprintf(name, program)] = text
	}
	return nil
}

// compress is `gzip -9n`.
func compress(data []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // a valid level, and a buffer: no errors
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}

var licenseFile = regexp.MustCompile(`(?i)^(licen[sc]e|copying|notice)([.-](md|txt|[^.]*))?$`)

// thirdPartyLicenses collects the licenses of what is linked into the programs. Most of them ask
// for that.
func thirdPartyLicenses(p platform) ([]byte, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}"
	modules, err := output(goCommand(p, "list", "-deps", "-f", format))
	if err != nil {
		return nil, err
	}
	goroot, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		return nil, err
	}
	text := []byte("The programs contain code of these modules. The source of each is at its path.\n")
	for _, line := range slices.Compact(slices.Sorted(strings.Lines("go.dev " + string(goroot) + string(modules)))) {
		name, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !licenseFile.MatchString(e.Name()) })
		if len(entries) == 0 {
			return nil, fmt.Errorf("%s has no license file in %s", name, dir)
		}
		for _, e := range entries {
			license, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			text = fmt.Appendf(text, "\n==== %s: %s\n\n%s", name, e.Name(), license)
		}
	}
	return text, nil
}
