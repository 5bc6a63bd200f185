//go:build linux

package testcluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// MissingError reports that a third-party program is not installed.
type MissingError = testtools.MissingError

// Programs is a folder with the programs under test, readable by everyone.
type Programs struct {
	Dir         string
	isTemporary bool // created by this package, so Remove deletes it
}

// Remove deletes the folder if this package created it.
func (p Programs) Remove() {
	if p.isTemporary {
		_ = os.RemoveAll(p.Dir)
	}
}

// Replace returns a new folder with tanist and tanistctl from dir, typically a release, and the
// other programs that tests need. The caller calls Remove.
func (p Programs) Replace(dir string) (Programs, error) {
	to, err := os.MkdirTemp("", "tanist-bin-")
	if err != nil {
		return Programs{}, err
	}
	other := Programs{to, true}
	err = os.Chmod(to, 0o755)
	for _, from := range []string{filepath.Join(dir, "tanist"), filepath.Join(dir, "tanistctl"), p.reaperPath()} {
		var program []byte
		if err == nil {
			program, err = os.ReadFile(from)
		}
		if err == nil {
			err = writeProgram(filepath.Join(to, filepath.Base(from)), program)
		}
	}
	if err != nil {
		other.Remove()
		return Programs{}, fmt.Errorf("take the programs of a release: %w", err)
	}
	return other, nil
}

// writeProgram writes an executable file. It blocks forks meanwhile: a child would inherit the open
// file, and starting the program would fail with "text file busy".
func writeProgram(path string, content []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, 0o755)
}

// Tanist is the agent.
func (p Programs) Tanist() string { return filepath.Join(p.Dir, "tanist") }

// Tanistctl is the operator's tool.
func (p Programs) Tanistctl() string { return filepath.Join(p.Dir, "tanistctl") }

func (p Programs) reaperPath() string { return filepath.Join(p.Dir, "reaper") }

// Build compiles the programs of this module into a new folder, static and stripped like a release.
// The caller calls Remove. The working directory must be inside the module. If TESTCLUSTER_PROGRAMS
// is set, it names a folder of prebuilt programs to use instead, for example ones built with the
// race detector.
func Build(ctx context.Context) (Programs, error) {
	if dir := os.Getenv("TESTCLUSTER_PROGRAMS"); dir != "" {
		return Programs{Dir: dir}, nil
	}
	dir, err := os.MkdirTemp("", "tanist-bin-")
	if err != nil {
		return Programs{}, err
	}
	p := Programs{dir, true}
	if err := os.Chmod(dir, 0o755); err != nil {
		return p, err
	}
	if err := p.build(ctx, "cmd/tanist", "cmd/tanistctl", "internal/testing/testcluster/reaper"); err != nil {
		p.Remove()
		return Programs{}, err
	}
	return p, nil
}

// build compiles packages of the module, named by their folders. It uses the flags of the Makefile,
// so that both share the build cache.
func (p Programs) build(ctx context.Context, packages ...string) error {
	args := []string{
		"build", "-buildvcs=false", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w", "-o", p.Dir + "/",
	}
	for _, name := range packages {
		args = append(args, "github.com/tanist-ha/tanist/"+name)
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the programs: %w\n%s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// FindPostgres returns the program folder of PostgreSQL 15 if that is installed, and otherwise of
// the newest version.
func FindPostgres() (string, error) {
	var newest string
	for _, pattern := range []string{"/usr/lib/postgresql/*/bin/postgres", "/usr/pgsql-*/bin/postgres"} {
		found, _ := filepath.Glob(pattern) // sorted; the patterns are well formed
		for _, f := range found {
			newest = filepath.Dir(f)
			if strings.Contains(f, "/15/") || strings.Contains(f, "pgsql-15/") {
				return newest, nil
			}
		}
	}
	if newest == "" {
		return "", &MissingError{Program: "PostgreSQL", Hint: "install postgresql"}
	}
	return newest, nil
}
