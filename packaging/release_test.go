package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/version"
)

func TestVersion(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SOURCE_DATE_EPOCH", "")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_COMMITTER_DATE", "2026-01-02T05:04:05+02:00")
	snapshot := `-dev\.20260102030405\.g[0-9a-f]{8}`
	const commit = " && git add . && git -c user.name=test -c user.email=test@example.org commit -m next"
	for _, step := range []struct{ command, suffix string }{
		{`git init && printf '\n## 0.0.1\n' >CHANGELOG.md` + commit, snapshot},
		{`printf '\n## ` + version.Release + `\n\nNot released yet.\n' >CHANGELOG.md` + commit, snapshot},
		{"git tag v0.0.1", snapshot},
		{"sed -i /released/d CHANGELOG.md" + commit, ""},
		{"git tag v" + version.Release, ""},
		{"touch later.go" + commit, snapshot},
		{"git checkout HEAD~ && touch new.go", snapshot + `\.dirty`},
	} {
		mustRun(t, exec.Command("sh", "-c", step.command))
		r, err := findRelease("")
		if !regexp.MustCompile("^"+version.Release+step.suffix+"$").MatchString(r.version) || err != nil {
			t.Errorf("after %s: version %s, %v", step.command, r.version, err)
		}
	}
	for suffix, valid := range map[string]bool{"": true, "-rc1": true, "1": false, "-a b": false, "-a-b": false} {
		if _, err := findRelease(version.Release + suffix); (err == nil) != valid {
			t.Errorf("version %s%s: %v", version.Release, suffix, err)
		}
	}
}

// The sample is valid once it has passwords, and no agent runs with it before.
func TestSampleFile(t *testing.T) {
	sample := readFile(t, "patroni.sample.yml")
	load := func(text string) ([]config.Warning, error) {
		from := config.Options{Environ: []string{"PATRONI_CONFIGURATION=" + text}}
		_, warnings, err := config.LoadAgent(from, config.Checks{})
		return warnings, err
	}
	if _, err := load(sample); err == nil {
		t.Error("it is accepted without passwords")
	}
	warnings, err := load(strings.ReplaceAll(sample, "password: #", "password: x #"))
	if err != nil || len(warnings) > 0 {
		t.Errorf("with passwords: %v, %v", warnings, err)
	}
}

func TestOnlySigningRefusesAnOldToolchain(t *testing.T) {
	for running, ok := range map[string]bool{"go1.27.0": false, "go1.99.0": true, "go1.99.1 X:some": true} {
		if err := checkToolchain(running, "../go.mod"); (err == nil) != ok {
			t.Errorf("%s: %v", running, err)
		}
	}
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("go.mod", []byte("toolchain go1.999.0\n"), 0o600))
	if err := run("dist", "nfpm", "", "", true); err == nil || !strings.Contains(err.Error(), "needs go1.999.0") {
		t.Errorf("a release with an older Go: %v", err)
	}
	t.Setenv("SOURCE_DATE_EPOCH", "soon") // ends the run at its next step
	if err := run("dist", "nfpm", "", "", false); err == nil || !strings.Contains(err.Error(), "not a number") {
		t.Errorf("an unsigned build with an older Go: %v", err)
	}
}
