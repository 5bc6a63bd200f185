package guard

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
)

// process is one guard process that this agent started, and the channel to it.
type process struct {
	child          *os.Process
	pid            int
	channel        *os.File
	onNotification func(*process, guardproc.Reply) // called when the guard reports a state change
	gone           chan struct{}                   // closed when it has exited or was released

	mu             sync.Mutex
	seq            uint64
	pendingReplies map[uint64]chan guardproc.Reply
	lastReply      guardproc.Reply // the latest reply
	status         string          // how it exited
}

// startTimeout limits how long a new guard process may take for its first reply. It can be long,
// because only the order waits for it, and that has a shorter deadline of its own.
const startTimeout = 30 * time.Second

// selfExecutable is this program, even after its file was replaced or removed.
const selfExecutable = "/proc/self/exe"

// startProcess starts an idle guard and returns when it has replied. spawn must run its argument,
// the loop that reads the replies, in a goroutine.
func startProcess(
	ctx context.Context, c Config, onNotification func(*process, guardproc.Reply), spawn func(func()),
) (*process, error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open the channel of a guard: %w", err)
	}
	theirs := os.NewFile(uintptr(ends[1]), "guard's end")
	if err := unix.SetNonblock(ends[0], true); err != nil {
		unix.Close(ends[0])
		theirs.Close()
		return nil, fmt.Errorf("open the channel of a guard: %w", err)
	}
	p := &process{
		channel:        os.NewFile(uintptr(ends[0]), "guard"),
		onNotification: onNotification,
		gone:           make(chan struct{}),
		pendingReplies: map[uint64]chan guardproc.Reply{},
	}
	p.child, err = spawnGuard(c, theirs)
	theirs.Close() // otherwise a guard that dies before its first reply would go unnoticed
	if err != nil {
		p.channel.Close()
		return nil, err
	}
	p.pid = p.child.Pid
	spawn(p.readReplies)
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if _, err := p.request(ctx, guardproc.Request{Kind: guardproc.KindHello}); err != nil {
		p.kill()
		if errors.Is(err, errGone) && strings.HasPrefix(p.exitStatus(), "signal:") {
			return nil, fmt.Errorf("start a guard: %w (%s)", errKilled, p.exitStatus())
		}
		return nil, fmt.Errorf("start a guard: %w (%w: %s)", err, errNoReply, p.exitStatus())
	}
	return p, nil
}

// spawnGuard starts the program as a guard: in a session of its own, in "/", with no file but its
// channel.
func spawnGuard(c Config, channel *os.File) (*os.Process, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("start a guard: %w", err)
	}
	defer null.Close()
	title := guardproc.GuardTitle + strings.Repeat(" ", guardproc.TitleBytes-len(guardproc.GuardTitle))
	child, err := os.StartProcess(c.Executable, []string{title}, &os.ProcAttr{
		Dir: "/",
		Env: []string{
			"GOMAXPROCS=1", "GOGC=off", "GODEBUG=containermaxprocs=0", // no garbage collection, no cgroup files
			guardproc.CountVariable + "=" + c.CountFile,
		},
		Files: []*os.File{null, null, null, channel},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return nil, fmt.Errorf("start a guard: %w", err)
	}
	return child, nil
}

// readReplies reads from the guard until it exits or is released.
func (p *process) readReplies() {
	defer close(p.gone)
	var b [2 * guardproc.ReplyBytes]byte
	for {
		n, err := p.channel.Read(b[:])
		if err != nil {
			if !errors.Is(err, os.ErrClosed) { // the guard's end closes only when it dies
				state, _ := p.child.Wait()
				p.mu.Lock()
				p.status = state.String()
				p.mu.Unlock()
			}
			p.channel.Close()
			return
		}
		var r guardproc.Reply
		if r.Decode(b[:n]) == nil {
			p.dispatchReply(r)
		}
	}
}

func (p *process) dispatchReply(r guardproc.Reply) {
	p.mu.Lock()
	p.lastReply = r
	waiter := p.pendingReplies[r.Seq]
	delete(p.pendingReplies, r.Seq)
	p.mu.Unlock()
	if waiter != nil {
		waiter <- r // has room for one
	}
	if r.Kind == guardproc.KindNotification || r.Result == guardproc.ResultFired {
		p.onNotification(p, r)
	}
}

// errGone means that the guard process has exited.
var errGone = errors.New("the guard process has ended")

// errNoReply means that a new guard process has exited or timed out before its first reply.
var errNoReply = errors.New("it has not replied")

// errKilled means that a signal killed the guard process before its first reply.
var errKilled = errors.New("the guard process was killed")

// request sends r and returns the reply to it.
func (p *process) request(ctx context.Context, r guardproc.Request) (guardproc.Reply, error) {
	reply := make(chan guardproc.Reply, 1)
	p.mu.Lock()
	p.seq++
	r.Seq = p.seq
	p.pendingReplies[r.Seq] = reply
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		delete(p.pendingReplies, r.Seq)
		p.mu.Unlock()
	}()
	var b [guardproc.RequestBytes]byte
	r.Encode(&b)
	deadline, _ := ctx.Deadline() // the zero time means no deadline
	_ = p.channel.SetWriteDeadline(deadline)
	if _, err := p.channel.Write(b[:]); err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return guardproc.Reply{}, context.DeadlineExceeded
		}
		return guardproc.Reply{}, errGone
	}
	select {
	case got := <-reply:
		return got, nil
	case <-p.gone:
		return guardproc.Reply{}, errGone
	case <-ctx.Done():
		return guardproc.Reply{}, context.Cause(ctx)
	}
}

// awaitsCPU reports whether only a lack of CPU time delays a reply: the guard is ready to run, or
// it sleeps with no request to read, so that the delay is ours. Another guard would be no faster.
func (p *process) awaitsCPU() bool {
	isIdle := false
	if raw, err := p.channel.SyscallConn(); err == nil { // an error means that the guard is gone
		_ = raw.Control(func(fd uintptr) {
			unread, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
			isIdle = err == nil && unread == 0
		})
	}
	_, state, _ := readProcStat(p.pid)
	return state == 'R' || state == 'S' && isIdle
}

// state returns the guard's latest reply.
func (p *process) state() guardproc.Reply {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastReply
}

func (p *process) isAlive() bool {
	select {
	case <-p.gone:
		return false
	default:
		return true
	}
}

// exitStatus describes how the process exited. It is empty while the process runs.
func (p *process) exitStatus() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.status
}

// kill kills the process and waits briefly for its exit. One that hangs in the kernel (its program
// is on a hung disk) exits later, but with SIGKILL pending it never acts again.
func (p *process) kill() {
	_ = p.child.Kill() // uses its pidfd, so it cannot hit another process
	timer := time.NewTimer(killTimeout)
	defer timer.Stop()
	select {
	case <-p.gone:
	case <-timer.C:
	}
}

// killTimeout limits the wait for the exit of a killed guard.
const killTimeout = 200 * time.Millisecond

// release closes the channel and leaves the process running.
func (p *process) release() {
	p.channel.Close()
	<-p.gone
	_ = p.child.Release()
}
