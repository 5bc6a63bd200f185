//go:build linux

package soak

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// withShims is the surrounding of the cells in which a call fails.
const withShims = "shims"

// shimScript stands in for a program. It ends with an exec of the program's real path, because the
// agent knows the postmaster by its process, and PostgreSQL finds its files by that path.
//
//go:embed calls_shim.sh
var shimScript string

// shims is the directory through which the shims of all hosts talk with the harness.
type shims string

func (c *cluster) shims() shims { return shims(filepath.Join(c.Dir, "calls")) }

func (s shims) file(name string) string { return filepath.Join(string(s), name) }

// useShims also postpones the scheduled jobs, whose calls would count as those of an operation.
func (c *cluster) useShims() {
	for _, job := range []string{"full", "incremental", "verify"} {
		c.Set("tanist.backups."+job, distantSchedule())
	}
	c.onBuilt = append(c.onBuilt, func(context.Context) error {
		dir, err := c.MakeDir("calls")
		wrapped("sh", "-c", `PATH=$0:$PATH exec "$@"`, dir)(c)
		err = errors.Join(err, c.shims().install(dir, "pgbackrest"))
		for _, p := range c.Machine.Postgres {
			err = errors.Join(err, c.shims().replaceLink(c.binDir(p), p.BinDir))
		}
		return err
	})
}

func distantSchedule() string { return fmt.Sprintf("0 0 1 %d *", time.Now().AddDate(0, 6, 0).Month()) }

// replaceLink turns a link to binDir into a directory with a shim for each program.
func (s shims) replaceLink(link, binDir string) error {
	programs, err := os.ReadDir(binDir)
	err = errors.Join(err, os.Remove(link), os.Mkdir(link, 0o755))
	for _, p := range programs {
		err = errors.Join(err, s.install(link, filepath.Join(binDir, p.Name())))
	}
	return err
}

func (s shims) install(dir, program string) error {
	script := fmt.Sprintf("#!/bin/sh\nreal='%s' calls='%s' harness=%d\n%s", program, s, os.Getpid(), shimScript)
	return os.WriteFile(filepath.Join(dir, filepath.Base(program)), []byte(script), 0o755)
}

// beginCount forgets the calls so far.
func (s shims) beginCount() error {
	log := s.file("log")
	return errors.Join(os.RemoveAll(s.file("struck")), os.WriteFile(log, nil, 0o644), os.Chmod(log, 0o666))
}

// count returns how many calls there were of each kind, and the log with their arguments.
func (s shims) count() (counts map[callKind]int, log string, err error) {
	text, err := os.ReadFile(s.file("log"))
	counts, seen := map[callKind]int{}, map[[2]string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && !seen[[2]string(words)] {
			seen[[2]string(words)] = true
			counts[callKind(words[0])]++
		}
	}
	return counts, string(text), err
}

func (s shims) arm(f callFault) error {
	return os.WriteFile(s.file("fault"), fmt.Appendln(nil, f.kind, f.number, f.how), 0o644)
}

func (s shims) repair() error { return os.RemoveAll(s.file("fault")) }

func (s shims) haveStruck() bool {
	_, err := os.Stat(s.file("struck"))
	return err == nil
}

// awaitStrike reports whether a call has gone wrong before ctx has ended.
func (s shims) awaitStrike(ctx context.Context) bool {
	for !s.haveStruck() {
		if harness.Sleep(ctx, 100*time.Millisecond) != nil {
			return s.haveStruck()
		}
	}
	return true
}
