package localcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/osuser"
)

// Host stands for one machine: an agent with its etcd member, and a PostgreSQL server.
type Host struct {
	Name   string
	REST   string // HOST:PORT
	PID    int    // of the agent that was started last
	IsDown bool   // the agent is not expected to run

	options              Options
	dir, password        string
	postgres, etcd, peer string        // HOST:PORT
	done                 chan struct{} // closed when the agent has ended; nil if never started
}

// ConfigFile is the agent's configuration.
func (h *Host) ConfigFile() string { return filepath.Join(h.dir, "patroni.yml") }

// LogFile has the output of the agent and of PostgreSQL.
func (h *Host) LogFile() string { return filepath.Join(h.dir, "tanist.log") }

// DataDir is PostgreSQL's data directory.
func (h *Host) DataDir() string { return filepath.Join(h.dir, "data") }

// APIURL is the address of the agent's REST API.
func (h *Host) APIURL() string { return "http://" + h.REST + "/patroni" }

// Start starts the agent, which does the rest. It shuts down if this process dies.
func (h *Host) Start() error {
	log, err := os.OpenFile(h.LogFile(), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(h.options.Program, h.ConfigFile())
	cmd.Args[0] = h.options.Title
	cmd.Dir, cmd.Stdout, cmd.Stderr = h.dir, log, log
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { // settings of some other cluster
		return strings.HasPrefix(v, "PATRONI_") || strings.HasPrefix(v, "PG")
	})
	if h.options.As != nil {
		cmd.Env = append(cmd.Env, "HOME="+h.dir)
	}
	// Ctrl-C must reach only this process, which then stops the agents cleanly.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: h.options.As, Pdeathsig: syscall.SIGTERM}
	started, done := make(chan error), make(chan struct{})
	go func() { // ends with the process
		runtime.LockOSThread() // Pdeathsig is about the thread that starts the child
		defer runtime.UnlockOSThread()
		defer close(done)
		started <- cmd.Start()
		_ = cmd.Wait() // how it ended is in its log
	}()
	if err := <-started; errors.Is(err, os.ErrPermission) && h.options.As != nil {
		return fmt.Errorf("start the agent of %s: %w (hint: user %d must be able to run this binary and enter %s; "+
			"check umask and TMPDIR)", h.Name, err, h.options.As.Uid, h.dir)
	} else if err != nil {
		return fmt.Errorf("start the agent of %s: %w", h.Name, err)
	}
	h.PID, h.done, h.IsDown = cmd.Process.Pid, done, false
	return nil
}

func (h *Host) isRunning() bool {
	select {
	case <-h.done:
		return false
	default:
		return h.done != nil
	}
}

// Exited returns a host whose agent has exited unexpectedly, or nil.
func (all Hosts) Exited() *Host {
	for _, h := range all {
		if !h.IsDown && !h.isRunning() {
			return h
		}
	}
	return nil
}

const stopTimeout = 30 * time.Second

// Stop stops the agents, which shut their servers down cleanly. It kills whatever is left after a
// timeout, and reports that.
func (all Hosts) Stop() (err error) {
	for _, h := range all {
		if h.isRunning() {
			_ = syscall.Kill(h.PID, syscall.SIGTERM) // it may have ended
		}
	}
	end := time.Now().Add(stopTimeout)
	for _, h := range all {
		if h.isRunning() {
			select {
			case <-h.done:
			case <-time.After(time.Until(end)):
			}
		}
		if !h.IsDown && (h.isRunning() || len(h.serverPIDs()) > 0) {
			err = errors.Join(err, fmt.Errorf("%s did not shut down cleanly: killing it", h.Name))
		}
		err = errors.Join(err, h.Kill())
	}
	return err
}

// Unprivileged returns the user as whom root can run a cluster.
func Unprivileged() (name string, _ *syscall.Credential, _ error) {
	for _, name := range []string{"postgres", "nobody"} {
		if u, err := osuser.Lookup(name); err == nil {
			uid, errUID := strconv.ParseUint(u.Uid, 10, 32)
			gid, errGID := strconv.ParseUint(u.Gid, 10, 32)
			return name, &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, errors.Join(errUID, errGID)
		}
	}
	return "", nil, errors.New("PostgreSQL refuses to run as root, and there is no user postgres; " +
		"run this as an ordinary user")
}
