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

// The ways to hold a real server in a state that passes by itself. None depends on time.

// process is the pid of a server's process of some backend_type.
func (s *story) process(name, kind string) int {
	s.t.Helper()
	pid, err := strconv.Atoi(s.sql(name, "SELECT pid FROM pg_stat_activity WHERE backend_type = '"+kind+"'"))
	s.check(err)
	return pid
}

// freeze stops a process until thaw is called.
func (s *story) freeze(pid int) (thaw func()) {
	s.t.Helper()
	s.check(unix.Kill(pid, unix.SIGSTOP))
	return func() { s.check(unix.Kill(pid, unix.SIGCONT)) }
}

// signal sends a signal to a postmaster.
func (s *story) signal(name string, signal unix.Signal) {
	s.t.Helper()
	s.check(unix.Kill(s.observe(s.t.Context(), name).Postmaster.PID, signal))
}

// interrupt begins a fast shutdown on both sides. Unlike a task, nothing helps it along.
func (s *story) interrupt(name string) {
	s.signal(name, unix.SIGINT)
	s.model.Server(name).Interrupt()
}

// file is a path in a server's data directory.
func (s *story) file(name string, path ...string) string {
	return filepath.Join(s.real.nodes[name].data, filepath.Join(path...))
}

// block puts a FIFO in the place of a file, so that whoever opens it waits. undo restores what was
// there.
func (s *story) block(path string) (undo func()) {
	s.t.Helper()
	aside := filepath.Join(s.t.TempDir(), "aside")
	missing := os.Rename(path, aside)
	if !errors.Is(missing, os.ErrNotExist) {
		s.check(missing)
	}
	s.check(unix.Mkfifo(path, 0o600))
	s.t.Cleanup(func() { // a command that waits there outlives a server that is killed
		if f, err := os.OpenFile(path, os.O_WRONLY|unix.O_NONBLOCK, 0); err == nil {
			s.check(errors.Join(os.Remove(path), f.Close()))
		}
	})
	return func() {
		if s.check(os.Remove(path)); missing == nil {
			s.check(os.Rename(aside, path))
		}
	}
}

// archive is a folder whose restore_command hangs at a FIFO when it lacks a file.
type archive struct {
	*story
	server, dir, gate string
}

// hungArchive gives a server an empty archive, on both sides.
func (s *story) hungArchive(name string) archive {
	a := archive{story: s, server: name, dir: s.t.TempDir()}
	a.gate = filepath.Join(a.dir, "gate")
	s.block(a.gate)
	command := fmt.Sprintf("cp %s/%%f %%p 2>/dev/null || { cat %s; exit 1; }", a.dir, a.gate)
	s.configure(name, func(c *postgres.Settings) { c.RecoveryConf = map[string]string{"restore_command": command} })
	s.faults(name).HungArchive = true
	return a
}

// reached waits until the command hangs. It does so until the result is closed.
func (a archive) reached() (gate *os.File) {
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
func (a archive) passUntil(gate *os.File, query string) {
	a.t.Helper()
	a.check(gate.Close())
	a.await(func(context.Context) string {
		if a.sql(a.server, query) != "" {
			return ""
		}
		a.check(a.reached().Close())
		return "no result: " + query
	})
}

// remove takes the archive away, on both sides.
func (a archive) remove(gate *os.File) {
	a.configure(a.server, func(c *postgres.Settings) { c.RecoveryConf = nil })
	a.check(errors.Join(os.Remove(a.gate), gate.Close()))
	a.faults(a.server).HungArchive = false
}

// silentUpstream is the name of a listener that never answers.
const silentUpstream = "silent"

// listen opens that listener. connected waits for its first client.
func (s *story) listen() (connected func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.check(err)
	s.t.Cleanup(func() { s.check(l.Close()) })
	s.real.silent = l.Addr().(*net.TCPAddr).Port
	return func() {
		conn, err := l.Accept()
		s.check(err)
		s.t.Cleanup(func() { s.check(conn.Close()) })
	}
}

// consume starts a logical consumer of a slot, under the slot's name.
func (s *story) consume(name, slot string) (pid int) {
	n := s.real.nodes[name]
	c := exec.CommandContext(s.t.Context(), filepath.Join(n.bin, "pg_recvlogical"), "--start", "--no-loop",
		"-d", fmt.Sprintf("host=127.0.0.1 port=%d user=postgres dbname=postgres application_name=%s", n.port, slot),
		"-S", slot, "-F", "1", "-s", "1", "-f", filepath.Join(s.t.TempDir(), "changes"))
	s.check(c.Start())
	s.t.Cleanup(func() { _ = c.Wait() }) // it is killed
	return c.Process.Pid
}

// awaitRow waits until a query on a real server has a result.
func (s *story) awaitRow(name, query string) {
	s.t.Helper()
	s.await(func(context.Context) string {
		if s.sql(name, query) == "" {
			return "no result: " + query
		}
		return ""
	})
}
