//go:build linux

// Command reaper cleans up after a test cluster when its standard input ends, either because the
// harness closed it or because the harness died (panic, timeout, SIGKILL, Ctrl-C). Nothing else
// cleans up, so every test exercises the code that runs after a crash.
//
//	reaper -env TESTCLUSTER=ID -dir DIR [-keep]
//
// It kills every process that was started with the variable or runs a program below DIR, stops the
// PostgreSQL servers that work below DIR (immediate mode, so that they remove their shared memory),
// kills what is left, and removes DIR.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
	"github.com/tanist-ha/tanist/internal/testing/testmemory"
)

func main() {
	env := flag.String("env", "", "NAME=VALUE: processes with this variable are ended")
	dir := flag.String("dir", "", "folder of the cluster: servers below it are ended, then it is removed")
	keep := flag.Bool("keep", false, "leave the folder")
	flag.Parse()
	if *env == "" || !filepath.IsAbs(*dir) {
		fmt.Fprintln(os.Stderr, "reaper: -env and an absolute -dir are needed")
		os.Exit(2)
	}
	// A terminal sends Ctrl-C to all processes. The reaper must act only when its input ends.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	_, _ = io.Copy(io.Discard, os.Stdin)
	if err := reap(*env, *dir, *keep); err != nil {
		fmt.Fprintln(os.Stderr, "reaper:", err)
		os.Exit(1)
	}
}

func reap(env, dir string, keep bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	eachMount(dir, thaw) // a process blocked on a frozen file system cannot be killed
	ours, servers := procs.Any(procs.WithEnv(env), procs.Runs(dir)), procs.InDir(dir)
	if err := procs.Kill(ctx, ours); err != nil {
		return err
	}
	stopServers(ctx, servers)
	if err := procs.Kill(ctx, procs.Any(ours, servers)); err != nil {
		return err
	}
	removeSharedMemory(dir)
	eachMount(dir, func(at string) { _ = unix.Unmount(at, unix.MNT_DETACH) })
	if keep {
		return nil
	}
	return os.RemoveAll(dir)
}

// stopServers sends SIGQUIT, PostgreSQL's immediate shutdown, to every process below the folder. A
// frozen process handles it only after SIGCONT.
func stopServers(ctx context.Context, servers procs.Match) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	pids := procs.Find(servers)
	procs.Signal(pids, servers, syscall.SIGQUIT)
	procs.Signal(pids, servers, syscall.SIGCONT)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for len(procs.Find(servers)) > 0 {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// eachMount visits the file systems that a test has mounted below the folder.
func eachMount(dir string, do func(at string)) {
	raw, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); len(f) > 1 && strings.HasPrefix(f[1], dir+"/") {
			do(f[1])
		}
	}
}

// thaw unblocks the writes to a frozen file system.
func thaw(at string) {
	if f, err := os.Open(at); err == nil {
		_ = unix.IoctlSetInt(int(f.Fd()), procs.ThawDisk, 0)
		f.Close()
	}
}

// removeSharedMemory removes the segments of servers that were killed before they could do so.
func removeSharedMemory(dir string) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil // the entry may have been removed meanwhile
		}
		if d.Name() == "pg_wal" {
			testmemory.Remove(filepath.Dir(path))
		}
		return nil
	})
}
