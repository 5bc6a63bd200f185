package modeltest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// This file has the ways to hold a real server in a transient state. None depends on time.

// pidOf is the pid of a server's process of some backend_type.
func (s *scenario) pidOf(name, kind string) int {
	s.t.Helper()
	pid, err := strconv.Atoi(s.sql(name, "SELECT pid FROM pg_stat_activity WHERE backend_type = '"+kind+"'"))
	s.must(err)
	return pid
}

// freeze stops a process until thaw is called.
func (s *scenario) freeze(pid int) (thaw func()) {
	s.t.Helper()
	s.must(unix.Kill(pid, unix.SIGSTOP))
	return func() { s.must(unix.Kill(pid, unix.SIGCONT)) }
}

// signal sends a signal to a postmaster.
func (s *scenario) signal(name string, signal unix.Signal) {
	s.t.Helper()
	s.must(unix.Kill(s.observe(s.t.Context(), name).Postmaster.PID, signal))
}

// interrupt begins a fast shutdown on both sides. Unlike a task, nothing helps it along.
func (s *scenario) interrupt(name string) {
	s.signal(name, unix.SIGINT)
	s.model.Server(name).Interrupt()
}

// dataPath is a path in a server's data directory.
func (s *scenario) dataPath(name string, path ...string) string {
	return filepath.Join(s.real.nodes[name].data, filepath.Join(path...))
}

// replaceWithFIFO replaces a file with a FIFO, so that a process that opens it blocks. undo
// restores the file.
func (s *scenario) replaceWithFIFO(path string) (undo func()) {
	s.t.Helper()
	aside := filepath.Join(s.t.TempDir(), "aside")
	missing := os.Rename(path, aside)
	if !errors.Is(missing, os.ErrNotExist) {
		s.must(missing)
	}
	s.must(unix.Mkfifo(path, 0o600))
	s.t.Cleanup(func() { // a command that waits there outlives a server that is killed
		if f, err := os.OpenFile(path, os.O_WRONLY|unix.O_NONBLOCK, 0); err == nil {
			s.must(errors.Join(os.Remove(path), f.Close()))
		}
	})
	return func() {
		if s.must(os.Remove(path)); missing == nil {
			s.must(os.Rename(aside, path))
		}
	}
}

// hangingArchive is a folder whose restore_command hangs at a FIFO when it lacks a file.
type hangingArchive struct {
	*scenario
	server, dir, gate string
}

// hungArchive gives a server an empty archive, on both sides.
func (s *scenario) hungArchive(name string) hangingArchive {
	a := hangingArchive{scenario: s, server: name, dir: s.t.TempDir()}
	a.gate = filepath.Join(a.dir, "gate")
	s.replaceWithFIFO(a.gate)
	command := fmt.Sprintf("cp %s/%%f %%p 2>/dev/null || { cat %s; exit 1; }", a.dir, a.gate)
	s.configure(name, func(c *postgres.Settings) { c.RecoveryConf = map[string]string{"restore_command": command} })
	s.faults(name).HungArchive = true
	return a
}

// awaitHang waits until the command hangs. It hangs until the returned file is closed.
func (a hangingArchive) awaitHang() (gate *os.File) {
	a.t.Helper()
	a.await(func(context.Context) string {
		var err error
		if gate, err = os.OpenFile(a.gate, os.O_WRONLY|unix.O_NONBLOCK, 0); err != nil {
			return "restore_command is not called: " + err.Error()
		}
		return ""
	})
	a.t.Cleanup(func() { _ = gate.Close() }) // mostly it is closed by then
	return gate
}

// passUntil lets the command return until a query on its server has a result.
func (a hangingArchive) passUntil(gate *os.File, query string) {
	a.t.Helper()
	a.must(gate.Close())
	a.await(func(context.Context) string {
		if a.sql(a.server, query) != "" {
			return ""
		}
		a.must(a.awaitHang().Close())
		return "no result: " + query
	})
}

// remove takes the archive away, on both sides.
func (a hangingArchive) remove(gate *os.File) {
	a.configure(a.server, func(c *postgres.Settings) { c.RecoveryConf = nil })
	a.must(errors.Join(os.Remove(a.gate), gate.Close()))
	a.faults(a.server).HungArchive = false
}

// silentUpstream is the name of a listener that never answers.
const silentUpstream = "silent"

// listenSilently opens that listener. connected waits for its first client.
func (s *scenario) listenSilently() (connected func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.t.Cleanup(func() { s.must(l.Close()) })
	s.real.silentPort = l.Addr().(*net.TCPAddr).Port
	return func() {
		conn, err := l.Accept()
		s.must(err)
		s.t.Cleanup(func() { s.must(conn.Close()) })
	}
}

// startLogicalConsumer starts a logical consumer of a slot, under the slot's name.
func (s *scenario) startLogicalConsumer(name, slot string) (pid int) {
	n := s.real.nodes[name]
	c := exec.CommandContext(s.t.Context(), filepath.Join(n.bin, "pg_recvlogical"), "--start", "--no-loop",
		"-d", fmt.Sprintf("host=127.0.0.1 port=%d user=postgres dbname=postgres application_name=%s", n.port, slot),
		"-S", slot, "-F", "1", "-s", "1", "-f", filepath.Join(s.t.TempDir(), "changes"))
	s.must(c.Start())
	s.t.Cleanup(func() { _ = c.Wait() }) // it is killed
	return c.Process.Pid
}

// awaitRow waits until a query on a real server has a result.
func (s *scenario) awaitRow(name, query string) {
	s.t.Helper()
	s.await(func(context.Context) string {
		if s.sql(name, query) == "" {
			return "no result: " + query
		}
		return ""
	})
}
