package guardproc

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
)

// dryRun runs everything that firing needs, against this process and with signal 0, so that code,
// tables and buffers are in memory before they are locked there.
func (g *guard) dryRun() {
	g.proc.isDryRun, g.observer.proc.isDryRun = true, true
	channel := g.channel
	g.channel = -1 // nothing is sent to the agent or read from it yet
	defer func() {
		g.proc.isDryRun, g.observer.proc.isDryRun, g.channel, g.shouldExit = false, false, channel, false
	}()
	me, errno := g.proc.stat(g.ownPID)
	if errno != 0 {
		return
	}
	later := now() + never/4
	self := Request{PID: g.ownPID, Start: me.start, Fast: later, Quit: later, Kill: later}
	for _, kind := range [...]Kind{KindHello, KindArm, KindQuery, KindArm, KindDisarm, KindArm} {
		g.request = self
		g.request.Kind = kind
		g.request.Encode((*[RequestBytes]byte)(g.in[:]))
		_ = g.request.Decode(g.in[:])
		g.handle(true)
		g.reply.Encode(&g.out)
	}
	if g.state == StateArmed {
		g.dryRunEscalation()
	}
	g.proc.childrenByScan(g.ownPID)
	g.observer.pid.Store(0)
	g.becomeIdle()
	g.request = Request{Kind: KindArm, Fast: later, Quit: later, Kill: later}
	g.handle(true) // for a server that is about to be started
	g.fast = now() // the deadline passes before a process is attached
	g.wait()
	g.handlePendingRequests()
	g.runDueSteps(now())
	g.becomeIdle()
	g.step, g.processesLeft, g.attachCount, g.stuckPIDs = StepNone, 0, 0, [8]int32{}
}

// dryRunEscalation runs every step of the escalation.
func (g *guard) dryRunEscalation() {
	t := now()
	g.fast, g.quit, g.kill = t, t+time.Millisecond, t+2*time.Millisecond
	g.wait()
	g.handlePendingRequests()
	g.runDueSteps(t)
	for g.observeAt != 0 {
		g.escalate(g.observeAt)
	}
	for g.observer.onlyFinishingAt.Load() == 0 && now() < t+shutdownscan.ScanInterval {
		pause(time.Millisecond)
	}
	g.escalate(g.quit)
	g.fillReply(KindQuery, 0, ResultFired)
	g.step = StepQuit
	g.escalate(g.kill)
	g.target.sharedMemory = SharedMemory{Known: true, ID: -1}
	g.sweep(now())
	g.proc.killOrphan(&g.target, g.ownPID, procStat{})
	fd := g.target.pidfd
	g.target.pidfd = -1 // as on a kernel without pidfd
	g.proc.isAlive(&g.target)
	g.proc.signal(&g.target, 0)
	g.target.pidfd = fd
}

// Bits of an entry of /proc/PID/pagemap (pagemap(5) of the kernel's documentation).
const (
	pagePresent  = 1 << 63
	pageFromFile = 1 << 61 // unmodified since it was read from the file
)

// addressRange is a range of addresses.
type addressRange struct{ from, to uintptr }

// programRanges returns the mappings of code and tables. Code comes first, as it would have to be
// read from a disk that may hang.
func programRanges() []addressRange { return append(mappings("r-x"), mappings("r--")...) }

// faultWindow is how much of a file the kernel maps around a page that is touched, unless the page
// is part of a large folio.
const faultWindow = 64 << 10

// limitFaults keeps each page fault within faultWindow. Recent kernels map a whole folio of the
// page cache, up to 2 MB, and a few of those are more than an ordinary user may lock. A fault never
// goes beyond its mapping, so a harmless flag on every other window cuts the mappings into pieces.
func limitFaults(program []addressRange) {
	for _, s := range program {
		for at := s.from &^ (faultWindow - 1); at < s.to; at += 2 * faultWindow {
			madvise(max(at, s.from), min(at+faultWindow, s.to), unix.MADV_DONTDUMP)
		}
	}
}

// dropProgramPages releases the pages of the program that were read so far: the initialisation
// of the runtime and of other packages touches megabytes that a guard has no use for. They stay in
// the page cache. A page that was written to (relocations of a program that is linked dynamically)
// exists nowhere else, and is kept.
func dropProgramPages(program []addressRange) {
	forEachPageRun(program, pagePresent|pageFromFile, func(from, to uintptr) bool {
		return madvise(from, to, unix.MADV_DONTNEED)
	})
}

func madvise(from, to, advice uintptr) bool {
	_, _, errno := syscall.Syscall(unix.SYS_MADVISE, from, to-from, advice)
	return errno == 0
}

// lockMemory locks the pages that are present, and reports whether all were locked. It cannot use
// mlockall, because Go reserves far more address space than an ordinary user may lock.
func lockMemory(program []addressRange) bool {
	data := mappings("rw-") // read first, so that this touches no new page after the locking
	code := forEachPageRun(program, pagePresent, lockPages)
	return forEachPageRun(data, pagePresent, lockPages) && code
}

// forEachPageRun calls f for each run of pages in spans whose entries have all bits of want. It
// reports whether there are spans, and f always returned true.
func forEachPageRun(spans []addressRange, want uint64, f func(from, to uintptr) bool) bool {
	fd, err := unix.Open("/proc/self/pagemap", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	all := len(spans) > 0
	for _, s := range spans {
		all = forEachPageRunIn(fd, s.from, s.to, want, f) && all
	}
	return all
}

// mappings lists the mappings that have these permissions; none if that cannot be read.
func mappings(permissions string) (spans []addressRange) {
	raw, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(raw)) {
		if from, to, ok := parseMapping(line, permissions); ok {
			spans = append(spans, addressRange{from, to})
		}
	}
	return spans
}

// parseMapping parses a line of /proc/PID/maps if its permissions begin with these. The kernel's
// own mappings are left out.
func parseMapping(line, permissions string) (from, to uintptr, ok bool) {
	addresses, rest, _ := strings.Cut(line, " ")
	if !strings.HasPrefix(rest, permissions) || strings.Contains(rest, "[v") {
		return 0, 0, false
	}
	first, last, _ := strings.Cut(addresses, "-")
	a, err1 := strconv.ParseUint(first, 16, 64)
	b, err2 := strconv.ParseUint(last, 16, 64)
	return uintptr(a), uintptr(b), err1 == nil && err2 == nil
}

func forEachPageRunIn(pagemap int, from, to uintptr, want uint64, f func(from, to uintptr) bool) bool {
	size := uintptr(os.Getpagesize())
	var entries [512]uint64
	all, run := true, uintptr(0)
	for page := from; page < to; {
		count := min(uintptr(len(entries)), (to-page)/size)
		n, err := unix.Pread(pagemap, unsafe.Slice((*byte)(unsafe.Pointer(&entries)), count*8), int64(page/size*8))
		if err != nil || n < 8 {
			return false
		}
		for _, e := range entries[:n/8] {
			switch wanted := e&want == want; {
			case wanted && run == 0:
				run = page
			case !wanted && run != 0:
				all = f(run, page) && all
				run = 0
			}
			page += size
		}
	}
	if run != 0 {
		all = f(run, to) && all
	}
	return all
}

// lockPages locks pages without touching them, so a page that is shared with the agent stays shared
// until it is written.
func lockPages(from, to uintptr) bool {
	_, _, errno := syscall.Syscall(unix.SYS_MLOCK2, from, to-from, unix.MLOCK_ONFAULT)
	return errno == 0
}

// touchCode reads a byte of each page of the code that a guard can reach: its own, and that of
// the runtime and of system calls.
func touchCode() {
	functions := [...]uintptr{
		codeAddress(Enter), codeAddress(runtime.GC), codeAddress(syscall.Getpid), codeAddress(bytes.Count),
	}
	for _, f := range functions {
		touchPackage(f)
	}
}

func codeAddress(f any) uintptr {
	return **(**uintptr)(unsafe.Add(unsafe.Pointer(&f), unsafe.Sizeof(uintptr(0))))
}

// touchPackage reads the pages before and after the address while they belong to the same package.
// The linker lays out a package's functions together.
func touchPackage(at uintptr) {
	name := packageOf(at)
	page := uintptr(os.Getpagesize())
	for _, step := range [...]uintptr{page, -page} {
		for p := at; packageOf(p) == name; p += step {
			touchSink.Store(*(*uint32)(unsafe.Add(unsafe.Pointer(nil), p&^3)))
		}
	}
}

// touchSink keeps the compiler from removing a read whose result is unused.
var touchSink atomic.Uint32

// packageOf is the package of the function at pc, "" if there is none.
func packageOf(pc uintptr) string {
	f := runtime.FuncForPC(pc)
	if f == nil {
		return ""
	}
	name := f.Name()
	slash := strings.LastIndexByte(name, '/')
	dot := strings.IndexByte(name[slash+1:], '.')
	if dot < 0 {
		return name
	}
	return name[:slash+1+dot]
}
