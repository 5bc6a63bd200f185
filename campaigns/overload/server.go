//go:build linux

package overload

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/freeport"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
	"github.com/tanist-ha/tanist/postgres"
)

// A client that is starved of CPU time would neither ask for commits nor notice them. So each sends
// all its statements beforehand, and reads the answers when the server has ended. The kernel says
// when the last one arrived.

// schema has the function that waits, computes, writes a row, and returns the time in microseconds.
// One line is one statement in single-user mode.
const schema = "CREATE TABLE rows (n bigint)\n" +
	"CREATE FUNCTION work(seconds float8, steps int) RETURNS bigint LANGUAGE sql AS " +
	"'SELECT pg_sleep(seconds * random()); INSERT INTO rows SELECT sum(n) FROM generate_series(1, steps) n; " +
	"SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::bigint'\n"

// workload is what the backends do between their commits.
type workload struct{ name, statement string }

var (
	// A signal wakes a backend that waits, which then takes the CPU from the sender.
	waiting = workload{"waiting", "SELECT work(1, 1)"}
	// Backends that compute make each other process wait for its turn.
	computing = workload{"computing", "SELECT work(0, 5000)"}
)

// statementsPerClient are more than a backend gets done, and fit into the buffers of its socket.
const statementsPerClient = 1000

func initialize(ctx context.Context, bin, dir string) error {
	initdb := exec.CommandContext(ctx, filepath.Join(bin, "initdb"), "-D", dir, "-A", "trust", "--no-sync")
	single := exec.CommandContext(ctx, filepath.Join(bin, "postgres"), "--single", "-D", dir, "postgres")
	single.Stdin = strings.NewReader(schema)
	for _, cmd := range []*exec.Cmd{initdb, single} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", cmd.Path, err, out)
		}
	}
	return nil
}

// server is a running server with its clients.
type server struct {
	postmaster postgres.Postmaster
	cmd        *exec.Cmd
	ended      chan struct{}
	clients    []*net.TCPConn
}

func startServer(ctx context.Context, bin, dir string, clients int) (*server, error) {
	ports, err := freeport.Get(1)
	if err != nil {
		return nil, err
	}
	s, port := &server{ended: make(chan struct{})}, ports[0]
	// The warning of an immediate shutdown would hide when the last commit was acknowledged.
	s.cmd = exec.Command(filepath.Join(bin, "postgres"), "-D", dir, "-h", "127.0.0.1", "-p", strconv.Itoa(port),
		"-k", "", "-F", "-N", strconv.Itoa(clients+10), "--client_min_messages=error")
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGQUIT}
	if err := s.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the server: %w", err)
	}
	stat, err := procs.Stat(s.cmd.Process.Pid)
	s.postmaster = postgres.Postmaster{PID: s.cmd.Process.Pid, Start: stat.Start}
	go func() {
		_ = s.cmd.Wait() // the guard may have killed it
		close(s.ended)
	}()
	if err == nil {
		err = harness.Poll(ctx, 50*time.Millisecond, func() bool { return s.connect(ctx, port) == nil })
	}
	for err == nil && len(s.clients) < clients {
		err = s.connect(ctx, port)
	}
	if err != nil {
		s.end()
		return nil, fmt.Errorf("connect to the server: %w", err)
	}
	return s, nil
}

// connect adds a client whose backend has run the statement once.
func (s *server) connect(ctx context.Context, port int) error {
	conn, err := pgconn.Connect(ctx, fmt.Sprintf("host=127.0.0.1 port=%d user=postgres sslmode=disable", port))
	if err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "SELECT work(0, 1)").ReadAll(); err != nil {
		return errors.Join(err, conn.Close(ctx))
	}
	taken, err := conn.Hijack()
	if err != nil {
		return errors.Join(err, conn.Close(ctx))
	}
	client := taken.Conn.(*net.TCPConn)
	s.clients = append(s.clients, client)
	raw, err := client.SyscallConn()
	if err != nil {
		return err
	}
	return errors.Join(raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1)
	}), err)
}

// sendWork makes all backends commit again and again from a time on.
func (s *server) sendWork(w workload, from time.Time) error {
	wait := "DO $$BEGIN PERFORM pg_sleep_until('" + from.Format(time.RFC3339Nano) + "'); END$$"
	first, waitErr := (&pgproto3.Query{String: wait}).Encode(nil)
	work, err := (&pgproto3.Query{String: w.statement}).Encode(nil)
	all := append(first, bytes.Repeat(work, statementsPerClient)...)
	for _, client := range s.clients {
		if err == nil {
			_, err = client.Write(all)
		}
	}
	return errors.Join(waitErr, err)
}

// acknowledgements say how many commits were acknowledged, and when the last one was.
type acknowledgements struct {
	count int
	// notBefore is the server's time before the last commit. notAfter is when the last byte
	// arrived, which may be that of the error with which a backend ends.
	notBefore, notAfter time.Time
}

// awaitEnd waits until the postmaster and all backends have ended.
func (s *server) awaitEnd(ctx context.Context) (all acknowledgements, err error) {
	select {
	case <-s.ended:
	case <-ctx.Done():
		return all, fmt.Errorf("wait for the end of the server: %w", context.Cause(ctx))
	}
	deadline, _ := ctx.Deadline()
	for _, client := range s.clients {
		answers, arrived, err := readAll(client, deadline)
		if err != nil {
			return all, fmt.Errorf("read the answers: %w", err)
		}
		if err := all.add(answers, arrived); err != nil {
			return all, err
		}
	}
	return all, nil
}

// readAll reads until the backend has ended, and returns when the last byte arrived.
func readAll(client *net.TCPConn, deadline time.Time) (answers []byte, arrived time.Time, err error) {
	raw, err := client.SyscallConn()
	if err := errors.Join(err, client.SetReadDeadline(deadline)); err != nil {
		return nil, arrived, err
	}
	data, control := make([]byte, 64<<10), make([]byte, 64)
	for {
		var n, controlLength int
		waitErr := raw.Read(func(fd uintptr) bool {
			n, controlLength, _, _, err = unix.Recvmsg(int(fd), data, control, 0)
			return !errors.Is(err, unix.EAGAIN)
		})
		switch {
		case waitErr == nil && (err == nil && n == 0 || errors.Is(err, unix.ECONNRESET)):
			return answers, arrived, nil
		case waitErr != nil || err != nil:
			return nil, arrived, errors.Join(waitErr, err)
		case controlLength < unix.CmsgLen(int(unsafe.Sizeof(unix.Timespec{}))):
			return nil, arrived, errors.New("the kernel gives no time of arrival")
		}
		var at unix.Timespec
		if _, err := binary.Decode(control[unix.CmsgLen(0):], binary.NativeEndian, &at); err != nil {
			return nil, arrived, err
		}
		answers, arrived = append(answers, data[:n]...), time.Unix(at.Unix())
	}
}

// add counts the answers to one client.
func (a *acknowledgements) add(answers []byte, arrived time.Time) error {
	var computed time.Time // by the statement that is being answered
	for in := pgproto3.NewFrontend(bytes.NewReader(answers), nil); ; {
		message, err := in.Receive()
		if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read an answer: %w", err)
		}
		switch m := message.(type) {
		case *pgproto3.DataRow:
			microseconds, err := strconv.ParseInt(string(m.Values[0]), 10, 64)
			if err != nil {
				return err
			}
			computed = time.UnixMicro(microseconds)
		case *pgproto3.CommandComplete:
			if !computed.IsZero() {
				a.count++
				a.notBefore, a.notAfter = later(a.notBefore, computed), later(a.notAfter, arrived)
			}
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// end closes the clients, and ends the server if the guard has not.
func (s *server) end() {
	_ = s.cmd.Process.Signal(syscall.SIGQUIT) // it has usually ended
	for _, client := range s.clients {
		client.Close()
	}
	<-s.ended
}
