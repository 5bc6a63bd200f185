package program

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/shellwords"
)

// Set is the programs of one installed PostgreSQL.
type Set struct {
	Dir   string            // where they are; "" searches PATH
	Names map[string]string // other names than those below
	Log   *slog.Logger      // receives the output of scripts

	other atomic.Pointer[string] // replaces Dir; see Use
}

// Find returns the directory of the programs of a major version.
func (s *Set) Find(major int) (string, error) {
	return binaries.Find(s.Dir, cmp.Or(s.Names[Postgres], Postgres), major)
}

// Use takes the programs from another directory from now on.
func (s *Set) Use(folder string) { s.other.Store(&folder) }

// Clone returns a Set that does not share later calls of Use.
func (s *Set) Clone() *Set {
	clone := &Set{Dir: s.Dir, Names: s.Names, Log: s.Log}
	clone.other.Store(s.other.Load())
	return clone
}

// Name returns the configured file name of a PostgreSQL program.
func (s *Set) Name(name string) string {
	if other := s.Names[name]; other != "" {
		return filepath.Base(other)
	}
	return name
}

// Path is the path of a PostgreSQL program.
func (s *Set) Path(name string) string {
	if other := s.Names[name]; other != "" {
		name = other
	}
	if folder := s.other.Load(); folder != nil {
		return filepath.Join(*folder, name)
	}
	if s.Dir != "" {
		return filepath.Join(s.Dir, name)
	}
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	return name
}

// Environment is the agent's environment without the variables that PostgreSQL should not see.
// extra is appended, so its entries take precedence.
func Environment(extra ...string) []string {
	var env []string
	for _, kv := range os.Environ() {
		name, value, _ := strings.Cut(kv, "=")
		switch {
		case strings.HasPrefix(name, "PATRONI_"), strings.HasPrefix(name, "TANIST_"),
			strings.HasPrefix(name, "KUBERNETES_"), name == "NOTIFY_SOCKET":
		case name == "PG_MALLOC_ARENA_MAX":
			env = append(env, "MALLOC_ARENA_MAX="+value)
		default:
			env = append(env, kv)
		}
	}
	return append(env, extra...)
}

// PlainEnvironment is for programs whose output is parsed: without the agent's own libpq settings,
// in English.
func PlainEnvironment(extra ...string) []string {
	env := slices.DeleteFunc(Environment(), isClientVariable)
	return append(append(env, "LC_ALL=C"), extra...)
}

// Command describes one run of a program that the Instance waits for.
type Command struct {
	Path string
	Args []string
	Env  []string
	Dir  string
	Line func(string) // called with each line of its output, if set; progress bars end lines by carriage returns
	// Progress, if set, matches the lines of a progress bar, which an error does not quote.
	Progress *regexp.Regexp
	// Gentle ends the program with SIGTERM, so that it can clean up. The caller kills what is left.
	Gentle bool
	// EndWith, if set, is the signal that ends the program. It also gets it when the agent dies.
	EndWith syscall.Signal
	// Expendable makes the program and its children the first choice of the OOM killer. Otherwise
	// they inherit the agent's protection from it.
	Expendable bool

	isScript bool // the user's own, which may need all capabilities of the agent
}

// expendable is a script that sets the OOM score before the program can start a child.
const expendable = `{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null; exec "$@"`

// Run runs the program, in a process group of its own that is killed when ctx ends. The error of a
// program that failed holds the last lines that it wrote.
func (c Command) Run(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	cmd := exec.CommandContext(ctx, c.Path, c.Args...)
	if c.Expendable {
		cmd = exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", expendable, "sh", c.Path}, c.Args...)...)
	}
	cmd.Env, cmd.Dir = c.Env, c.Dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	end := unix.SIGKILL
	if c.Gentle {
		end = unix.SIGTERM
	}
	if c.EndWith != 0 {
		runtime.LockOSThread() // the kernel sends the signal when the thread ends that started the program
		defer runtime.UnlockOSThread()
		end, cmd.SysProcAttr.Pdeathsig = c.EndWith, c.EndWith
	}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, end) }
	cmd.WaitDelay = 5 * time.Second // for a grandchild that keeps the pipe open
	out := &lastLines{each: c.Line, omit: c.Progress}
	cmd.Stdout, cmd.Stderr = out, out
	err := c.run(cmd)
	out.flush()
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		// It succeeded, but may have left a process that holds its output open.
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", filepath.Base(c.Path), context.Cause(ctx))
	case errors.Is(err, os.ErrNotExist) || errors.Is(err, exec.ErrNotFound):
		return fmt.Errorf("run %s: no such program (hint: set bin_dir to the directory of the PostgreSQL "+
			"binaries)", c.Path)
	}
	return fmt.Errorf("%s: %w: %s", filepath.Base(c.Path), err, out)
}

func (c Command) run(cmd *exec.Cmd) error {
	if c.isScript {
		return cmd.Run()
	}
	return WithoutNetworkCapabilities(cmd.Run) // a restore, a rewind and an upgrade start servers too
}

// lastLines keeps the end of a program's output.
type lastLines struct {
	each    func(string)
	omit    *regexp.Regexp
	partial []byte
	lines   []string
}

// keptLines are enough for an error of PostgreSQL with its detail and hint.
const keptLines = 8

// Write implements io.Writer. os/exec calls it from one goroutine when stdout and stderr are the
// same value.
func (l *lastLines) Write(p []byte) (int, error) {
	for _, b := range p {
		if b == '\n' || b == '\r' {
			l.flush()
			continue
		}
		if len(l.partial) < 4096 {
			l.partial = append(l.partial, b)
		}
	}
	return len(p), nil
}

func (l *lastLines) flush() {
	line := strings.TrimSpace(string(l.partial))
	l.partial = l.partial[:0]
	if line == "" {
		return
	}
	if l.each != nil {
		l.each(line)
	}
	if l.omit != nil && l.omit.MatchString(line) {
		return
	}
	if l.lines = append(l.lines, redact.Text(line)); len(l.lines) > keptLines {
		l.lines = l.lines[1:]
	}
}

func (l *lastLines) String() string { return strings.Join(l.lines, "; ") }

// toolError matches an error of a program that the server runs, such as its restore_command.
// PostgreSQL puts two spaces after its own ERROR.
var toolError = regexp.MustCompile(`ERROR: [^ ]`)

// Tail returns the last lines of a server's log. The last error of a tool comes first if it is not
// among them: the server's lines about the consequences follow it.
func Tail(r io.Reader) string {
	cause := ""
	l := &lastLines{each: func(line string) {
		if toolError.MatchString(line) && !strings.Contains(line, ".history") { // each start misses one
			cause = redact.Text(line)
		}
	}}
	if _, err := io.Copy(l, bufio.NewReader(r)); err != nil {
		return ""
	}
	l.flush()
	if cause != "" && !slices.Contains(l.lines, cause) {
		return cause + "; ...; " + l.String()
	}
	return l.String()
}

// The default names of the programs.
const (
	Postgres    = "postgres"
	InitDB      = "initdb"
	ControlData = "pg_controldata"
	BaseBackup  = "pg_basebackup"
	Rewind      = "pg_rewind"
	WALDump     = "pg_waldump"
)

// LastOf returns the last lines of what a program has written.
func LastOf(output []byte) string {
	l := &lastLines{}
	_, _ = l.Write(output) // never fails
	l.flush()
	return l.String()
}

// Major asks the server program for its version: "postgres (PostgreSQL) 15.18 (Debian
// 15.18-0+deb12u1)".
func (s *Set) Major() (int, error) {
	path := s.Path(Postgres)
	out, err := exec.Command(path, "--version").Output()
	if err != nil {
		return 0, fmt.Errorf("run %s: %w (hint: set postgresql.bin_dir to the directory of the PostgreSQL binaries)",
			path, err)
	}
	_, rest, _ := strings.Cut(string(out), ") ")
	digits := strings.TrimLeft(rest, " ")
	if n := strings.IndexFunc(digits, func(r rune) bool { return r < '0' || r > '9' }); n >= 0 {
		digits = digits[:n]
	}
	major, err := strconv.Atoi(digits)
	if err != nil {
		return 0, fmt.Errorf("%s --version printed %q, which is not a version", path, strings.TrimSpace(string(out)))
	}
	if major < 14 {
		return 0, fmt.Errorf("%s is PostgreSQL %d: 14 is the oldest that is supported", path, major)
	}
	return major, nil
}

// dataDirVariable marks the user's commands that fill a data directory, and their descendants, so
// that they can be found again.
const dataDirVariable = "TANIST_WORKS_ON="

// WorksOn is in the environment of whatever was started by Fill for this data directory.
func WorksOn(dataDir string) string { return dataDirVariable + dataDir }

// Fill runs a user's command that is to fill a data directory. If ctx ends it, a part of it may
// still run: process.Supervisor.EndScripts terminates it.
func (s *Set) Fill(ctx context.Context, dataDir, line string, args, env []string) error {
	return s.script(ctx, line, args, append(env, WorksOn(dataDir)), true)
}

// Script runs a user's command with more arguments, and waits for it.
func (s *Set) Script(ctx context.Context, line string, args, env []string) error {
	return s.script(ctx, line, args, env, false)
}

func (s *Set) script(ctx context.Context, line string, args, env []string, gentle bool) error {
	words, err := shellwords.Split(line)
	if err != nil {
		return err
	}
	if len(words) == 0 {
		return errors.New("the command is empty")
	}
	c := Command{
		Path: words[0], Args: append(words[1:], args...), Env: Environment(env...), Gentle: gentle, isScript: true,
		Line: func(line string) {
			s.Log.Info("output of a script", "script", filepath.Base(words[0]), "line", redact.Text(line))
		},
	}
	return c.Run(ctx)
}
