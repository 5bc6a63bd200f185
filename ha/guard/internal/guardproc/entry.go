package guardproc

import (
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The first word of the command line tells a process its role. A program that links this package
// takes that role before its own main, and before most of its packages are initialised. Go
// initialises the packages that are ready in the order of their import paths, and this one has few
// dependencies. So the guard never allocates the program's tables and registries.
const (
	// GuardTitle is padded with spaces. The process overwrites it at once with GuardName and its
	// target.
	GuardTitle = "tanist: guard"
	ShimTitle  = "tanist: start"
)

// GuardName is the name of a guard process (/proc/PID/comm), and the start of its title. A new
// agent recognizes the guard of its predecessor by that name, so it must never change. Killing
// agents by name, as `pkill tanist` does, must not hit the guards. So neither name nor title
// contains the name of an agent, of its configuration or of PostgreSQL.
const GuardName = "server-guard"

// The name and title of guards in releases before GuardName. An agent of such a release looks for
// FormerName. So each guard gives that name to one thread, which tools that match process names do
// not see, and the guard's socket name contains that thread's id.
const (
	FormerName  = "tanist-guard"
	FormerTitle = GuardTitle + " of postmaster "
)

// BusyTitle begins the title of a guard of a postmaster; PID-START follows.
const BusyTitle = GuardName + " of process "

// TitleBytes is the length of the first word of a guard's command line, padded with spaces: room
// for its title.
const TitleBytes = 80

// channelFD is the descriptor that a guard or a shim inherits.
const channelFD = 3

// Exit codes of a shim that did not execute the server.
const (
	ExitNoByte = 125 // its parent exited or cancelled the start
	ExitNoExec = 127
)

func init() { Enter() }

// Enter runs the guard process or the start shim if this process was started as one, and does not
// return then.
func Enter() {
	if len(os.Args) == 0 {
		return
	}
	switch name := os.Args[0]; {
	case len(name) == TitleBytes && hasPrefix([]byte(name), []byte(GuardTitle)):
		runGuard()
	case name == ShimTitle:
		runShim(os.Args[1:])
	}
}

// runShim waits for one byte and then executes argv under the same pid.
func runShim(argv []string) {
	var b [1]byte
	n, errno := read(channelFD, b[:])
	if errno != 0 || n == 0 || len(argv) == 0 {
		os.Exit(ExitNoByte)
	}
	closeFile(channelFD)
	err := syscall.Exec(argv[0], argv, os.Environ())
	_, _ = os.Stderr.WriteString("tanist: run " + argv[0] + ": " + err.Error() + "\n")
	os.Exit(ExitNoExec)
}

// runGuard is the main function of a guard process.
func runGuard() {
	runtime.LockOSThread()
	ignoreSignals()
	_, _ = unix.Setsid() // the parent has done this already, unless the guard was started by hand
	if unix.Chdir("/") != nil {
		os.Exit(1)
	}
	nameThread(GuardName)
	g, err := newGuard(channelFD)
	if err != nil {
		os.Exit(1)
	}
	// This is the memory that the kernel reads for ps.
	g.title = unsafe.Slice(unsafe.StringData(os.Args[0]), TitleBytes)
	g.setTitle()
	program := programRanges()
	limitFaults(program)
	dropProgramPages(program)
	touchCode()
	g.dryRun()
	g.isMemoryLocked = lockMemory(program)
	g.run()
	if g.state == StateFired {
		countStop(os.Getenv(CountVariable))
	}
	os.Exit(0)
}

func newGuard(channel int) (*guard, error) {
	g := new(guard)
	g.ownPID, g.channel, g.listener, g.target.pidfd = os.Getpid(), channel, -1, -1
	for i := range g.connections {
		g.connections[i] = -1
	}
	unix.CloseOnExec(channel)
	var err error
	if g.timer, err = unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK); err != nil {
		return nil, err
	}
	if g.observer.wake, err = unix.Eventfd(0, unix.EFD_CLOEXEC); err != nil {
		return nil, err
	}
	ready := make(chan struct{})
	go func() { // lives as long as the process
		runtime.LockOSThread()
		nameThread(FormerName)
		g.formerNameThread = unix.Gettid()
		close(ready)
		g.observer.run()
	}()
	<-ready
	return g, nil
}

// nameThread names the calling thread; the name of the first one is the name of the process.
func nameThread(name string) {
	b := append([]byte(name), 0)
	_ = unix.Prctl(unix.PR_SET_NAME, uintptr(unsafe.Pointer(&b[0])), 0, 0, 0)
}

// ignoreSignals ignores whatever can be ignored: a service manager that stops the agent signals its
// whole group. This also removes the runtime's handlers, which a guard does not need.
func ignoreSignals() {
	const ignore = 1 // SIG_IGN
	action := [4]uintptr{ignore}
	for sig := 1; sig <= 64; sig++ {
		_, _, _ = syscall.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig), uintptr(unsafe.Pointer(&action)), 0, 8, 0, 0)
	}
}

// setTitle shows what is guarded in place of the command line. An agent that cannot reach the
// guard's socket finds it by this.
func (g *guard) setTitle() {
	if g.title == nil {
		return
	}
	b := g.title[:0]
	switch g.state {
	case StateReserved:
		b = append(b, GuardName+" of the server that is being started"...)
	case StateArmed:
		b = append(b, BusyTitle...)
		b = appendInt(b, g.target.pid)
		b = append(b, '-')
		b = appendInt(b, int(g.target.start))
	default:
		b = append(b, GuardName+", idle"...)
	}
	for i := len(b); i < len(g.title); i++ {
		g.title[i] = 0
	}
}
