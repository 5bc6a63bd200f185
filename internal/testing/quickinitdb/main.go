// Quickinitdb runs a command whose tests create many PostgreSQL clusters, and caches the work of
// initdb. initdb takes seconds of CPU time, and produces the same files for the same options.
//
// The command finds PostgreSQL's programs through PG_BINS, where a copy of this program replaces
// initdb. That copy runs the real initdb once for each set of options. After that it copies the
// result and gives it a new system identifier.
//
//	go run ./internal/testing/quickinitdb make -j5 test-clusters test-servers
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

func main() {
	if filepath.Base(os.Args[0]) == "initdb" {
		if err := initdb(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, "initdb:", err)
			os.Exit(1)
		}
		return
	}
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: quickinitdb COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	code, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "quickinitdb:", err)
		code = max(code, 1)
	}
	os.Exit(code)
}

// run creates the program folders, runs the command, and removes the folders.
func run(command []string) (code int, err error) {
	dir, err := os.MkdirTemp("", "initdb")
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	bins, err := prepareBinDirs(dir, installedBinDirs())
	if err != nil {
		return 1, err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), "PG_BINS="+strings.Join(bins, string(os.PathListSeparator)))
	// The command gets Ctrl-C too, and must exit first. Ignoring the signal would be inherited.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT)
	if err := cmd.Run(); err != nil {
		exit := new(exec.ExitError)
		if errors.As(err, &exit) {
			return max(exit.ExitCode(), 1), nil
		}
		return 1, err
	}
	return 0, nil
}

// installedBinDirs lists the folders of PostgreSQL's programs: those of PG_BINS, or else all of
// Debian's, newest first.
func installedBinDirs() []string {
	if list := os.Getenv("PG_BINS"); list != "" {
		return filepath.SplitList(list)
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is well formed
	slices.Reverse(found)
	return found
}

// prepareBinDirs creates a folder for each of bins, with links to its programs and this program as
// initdb. Any user may read these folders and save templates next to them.
func prepareBinDirs(dir string, bins []string) (ours []string, err error) {
	if len(bins) == 0 {
		return nil, errors.New("there is no PostgreSQL (hint: scripts/install-packages test)")
	}
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return nil, err
	}
	for i, bin := range bins {
		own := filepath.Join(dir, fmt.Sprint(i), "bin")
		templates := filepath.Join(dir, fmt.Sprint(i), templateFolder)
		err := errors.Join(os.MkdirAll(own, 0o755), os.MkdirAll(templates, 0o755), os.Chmod(templates, 0o1777))
		if err != nil {
			return nil, err
		}
		programs, err := os.ReadDir(bin)
		if err != nil {
			return nil, err
		}
		for _, p := range programs {
			link := filepath.Join(own, p.Name())
			if p.Name() == "initdb" {
				link = filepath.Join(own, realInitdbName)
			}
			if err := os.Symlink(filepath.Join(bin, p.Name()), link); err != nil {
				return nil, err
			}
		}
		lib := filepath.Join(bin, "../lib") // a copy of the server looks for it there
		if err := os.Symlink(lib, filepath.Join(own, "../lib")); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(own, "initdb"), self, 0o755); err != nil {
			return nil, err
		}
		ours = append(ours, own)
	}
	return ours, os.Chmod(dir, 0o755)
}
