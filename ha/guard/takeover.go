package guard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
	"github.com/tanist-ha/tanist/postgres"
)

// defaultTakeoverTimeout is how long a guard of another agent may take to reply. After that it
// counts as dead or frozen, and its postmaster as unguarded.
const defaultTakeoverTimeout = 200 * time.Millisecond

// foreignGuard is a guard process of another agent, most likely of this one's predecessor.
type foreignGuard struct {
	pid        int
	socketName string // of its abstract socket, empty if that is not visible from here
	pidfd      int    // -1 if this kernel has none
	conn       *net.UnixConn
	reply      guardproc.Reply // zero if it did not reply
	order      guardproc.Request
}

// Started announces a standby that this agent has just started, so no earlier agent can have left a
// guard for it. Searching all processes of the machine for one would delay the promotion.
func (g *Guard) Started(p postgres.Postmaster) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.startedByUs = p
}

// queryForeignGuards queries the guards that other agents have left for the postmaster of r. It
// skips that if r only renews our own order, or if this agent started the postmaster. The caller
// dismisses them once its own guard is armed. An error means that one of them has fired.
func (g *Guard) queryForeignGuards(ctx context.Context, r guardproc.Request) ([]*foreignGuard, error) {
	g.mu.Lock()
	own := g.startedByUs
	g.mu.Unlock()
	postmaster := postgres.Postmaster{PID: r.PID, Start: r.Start}
	if r.PID == 0 || postmaster == own || postmaster == g.target {
		return nil, nil
	}
	mine := 0
	if p := g.currentProcess(); p != nil {
		mine = p.pid
	}
	found := findGuards(r, mine)
	var all sync.WaitGroup
	for _, f := range found {
		all.Go(func() { f.query(ctx, g.takeoverTimeout) })
	}
	all.Wait()
	for _, f := range found {
		if f.reply.State == guardproc.StateFired {
			why := "it has fired: the server is being terminated" + leftoverSuffix(f.reply)
			err := &RefusedError{Guard: f.pid, PID: r.PID, Fired: true, Why: why}
			closeAll(found)
			return nil, err
		}
	}
	return found, nil
}

func closeAll(guards []*foreignGuard) {
	for _, f := range guards {
		f.close()
	}
}

func (f *foreignGuard) close() {
	if f.conn != nil {
		f.conn.Close()
	}
	if f.pidfd >= 0 {
		unix.Close(f.pidfd)
	}
}

// findGuards finds the processes that guard the postmaster of r: by the names of their sockets, and
// by their titles, which are also visible from another network namespace.
func findGuards(r guardproc.Request, mine int) []*foreignGuard {
	names := map[int]string{}
	id := fmt.Sprintf("%d-%d", r.PID, r.Start)
	sockets, _ := os.ReadFile("/proc/self/net/unix") // if unreadable, the titles still work
	for line := range strings.Lines(string(sockets)) {
		_, name, ok := strings.Cut(strings.TrimSpace(line), "@"+guardproc.SocketPrefix+id+"/")
		if thread, _, _ := strings.Cut(name, "."); ok {
			if pid, err := processOf(thread); err == nil {
				names[pid] = guardproc.SocketPrefix + id + "/" + name
			}
		}
	}
	for _, pid := range guardProcesses() {
		title := titleOf(pid)
		if (title == guardproc.BusyTitle+id || title == guardproc.FormerTitle+id) && names[pid] == "" {
			names[pid] = ""
		}
	}
	var found []*foreignGuard
	for pid, name := range names {
		if pid == mine {
			continue
		}
		f := &foreignGuard{pid: pid, socketName: name, pidfd: -1, order: r}
		if fd, err := unix.PidfdOpen(pid, 0); err == nil {
			f.pidfd = fd
		} else if errors.Is(err, unix.ESRCH) {
			continue
		}
		if !isGuard(pid) { // another process that only took the socket name
			f.close()
			continue
		}
		found = append(found, f)
	}
	return found
}

// guardProcesses lists this user's processes that are named like a guard. Only their command lines
// are read, because reading the command line of a hung process can hang too.
func guardProcesses() []int {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && isGuard(pid) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// isGuard reports whether pid is a guard process of this user.
func isGuard(pid int) bool {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	name := strings.TrimSpace(string(raw))
	if err != nil || name != guardproc.GuardName && name != guardproc.FormerName {
		return false
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && bytes.Contains(status, fmt.Appendf(nil, "\nUid:\t%d\t%d\t", os.Getuid(), os.Geteuid()))
}

func titleOf(pid int) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	title, _, _ := strings.Cut(string(raw), "\x00")
	return title
}

// query fills f.reply if the guard replies in time and is the expected process.
func (f *foreignGuard) query(ctx context.Context, timeout time.Duration) {
	if f.socketName == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unixpacket", "@"+f.socketName)
	if err != nil {
		return
	}
	f.conn = conn.(*net.UnixConn)
	if deadline, ok := ctx.Deadline(); ok {
		_ = f.conn.SetDeadline(deadline)
	}
	if !f.isExpectedPeer() {
		return
	}
	reply, err := f.exchange(guardproc.KindQuery)
	if err == nil && reply.PID == f.order.PID && reply.Start == f.order.Start {
		f.reply = reply
	}
}

// isExpectedPeer reports whether the other end of the socket is the process that we hold, of our
// own user.
func (f *foreignGuard) isExpectedPeer() bool {
	raw, err := f.conn.SyscallConn()
	if err != nil {
		return false
	}
	var cred *unix.Ucred
	controlled := raw.Control(func(fd uintptr) {
		cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	return controlled == nil && err == nil && int(cred.Pid) == f.pid && int(cred.Uid) == os.Geteuid()
}

func (f *foreignGuard) exchange(kind guardproc.Kind) (guardproc.Reply, error) {
	var out [guardproc.RequestBytes]byte
	q := guardproc.Request{Kind: kind, Seq: uint64(kind), PID: f.order.PID, Start: f.order.Start}
	q.Encode(&out)
	if _, err := f.conn.Write(out[:]); err != nil {
		return guardproc.Reply{}, err
	}
	var in [2 * guardproc.ReplyBytes]byte
	n, err := f.conn.Read(in[:])
	if err != nil {
		return guardproc.Reply{}, err
	}
	var reply guardproc.Reply
	err = reply.Decode(in[:n])
	return reply, err
}

// dismiss tells the guard to exit. One that does not reply is killed, because it would fire at its
// old deadline when it thaws.
func (f *foreignGuard) dismiss(log *slog.Logger, timeout time.Duration) {
	defer f.close()
	if f.reply.Guard != 0 {
		_ = f.conn.SetDeadline(time.Now().Add(timeout))
		reply, err := f.exchange(guardproc.KindDismiss)
		if err == nil && reply.Result == guardproc.ResultOK {
			log.Info("took over from another guard", "guard", f.pid, "pid", f.order.PID)
			return
		}
		if err == nil && reply.Result == guardproc.ResultFired {
			log.Error("the guard that was to be taken over has fired", "guard", f.pid, "pid", f.order.PID)
			return // it stops the server
		}
	}
	log.Warn("another guard did not answer: killing it", "guard", f.pid, "pid", f.order.PID)
	if f.pidfd >= 0 {
		_ = unix.PidfdSendSignal(f.pidfd, unix.SIGKILL, nil, 0)
	} else if isGuard(f.pid) {
		_ = unix.Kill(f.pid, unix.SIGKILL)
	}
	// The guard may have been killed between its SIGSTOP and its SIGKILL to the postmaster.
	if isRunning(postgres.Postmaster{PID: f.order.PID, Start: f.order.Start}) {
		_ = unix.Kill(f.order.PID, unix.SIGCONT)
	}
}
