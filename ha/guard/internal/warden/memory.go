package warden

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

	"github.com/tanist-ha/tanist/internal/server/finishing"
)

// rehearse goes through what firing will need, on this very process and with signal 0, so that
// code, tables and buffers are in memory before they are locked there.
func (w *warden) rehearse() {
	w.proc.dry, w.looker.proc.dry = true, true
	channel := w.channel
	w.channel = -1 // nothing is said to the agent, and nothing is read yet
	defer func() { w.proc.dry, w.looker.proc.dry, w.channel, w.ended = false, false, channel, false }()
	me, errno := w.proc.stat(w.self)
	if errno != 0 {
		return
	}
	later := now() + never/4
	self := Request{PID: w.self, Start: me.start, Fast: later, Quit: later, Kill: later}
	for _, kind := range [...]Kind{KindHello, KindArm, KindQuery, KindArm, KindDisarm, KindArm} {
		w.request = self
		w.request.Kind = kind
		w.request.Encode((*[RequestBytes]byte)(w.in[:]))
		_ = w.request.Decode(w.in[:])
		w.handle(true)
		w.reply.Encode(&w.out)
	}
	if w.state == StateArmed {
		w.rehearseFiring()
	}
	w.proc.childrenByLooking(w.self)
	w.looker.pid.Store(0)
	w.idle()
	w.request = Request{Kind: KindArm, Fast: later, Quit: later, Kill: later}
	w.handle(true) // for a server that is about to be started
	w.fast = now() // its time has come, and nobody was attached
	w.wait()
	w.drain()
	w.act(now())
	w.idle()
	w.step, w.left, w.attachedNow, w.stuck = StepNone, 0, 0, [8]int32{}
}

// rehearseFiring climbs the whole ladder.
func (w *warden) rehearseFiring() {
	t := now()
	w.fast, w.quit, w.kill = t, t+time.Millisecond, t+2*time.Millisecond
	w.wait()
	w.drain()
	w.act(t)
	for w.lookAt != 0 {
		w.climb(w.lookAt)
	}
	for w.looker.finished.Load() == 0 && now() < t+finishing.LookApart {
		pause(time.Millisecond)
	}
	w.climb(w.quit)
	w.fillReply(KindQuery, 0, ResultFired)
	w.step = StepQuit
	w.climb(w.kill)
	w.target.shared = SharedMemory{Known: true, ID: -1}
	w.sweep(now())
	w.proc.killOrphan(&w.target, w.self, status{})
	fd := w.target.pidfd
	w.target.pidfd = -1 // as on a kernel without
	w.proc.alive(&w.target)
	w.proc.signal(&w.target, 0)
	w.target.pidfd = fd
}

// Bits of an entry of /proc/PID/pagemap (pagemap(5) of the kernel's documentation).
const (
	pagePresent  = 1 << 63
	pageFromFile = 1 << 61 // as it is in the file: nobody has written to it
)

// span is a range of addresses.
type span struct{ from, to uintptr }

// programSpans are the mappings of code and tables. Code comes first, as it would have to be read
// from a disk that may hang.
func programSpans() []span { return append(mappings("r-x"), mappings("r--")...) }

// faultWindow is how much of a file the kernel maps around a page that is touched, unless the page
// is part of a large folio.
const faultWindow = 64 << 10

// limitFaults keeps each page fault within faultWindow. Recent kernels map a whole folio of the
// page cache, up to 2 MB, and a few of those are more than an ordinary user may lock. A fault never
// goes beyond its mapping, so a harmless flag on every other window cuts the mappings into pieces.
func limitFaults(program []span) {
	for _, s := range program {
		for at := s.from &^ (faultWindow - 1); at < s.to; at += 2 * faultWindow {
			advise(max(at, s.from), min(at+faultWindow, s.to), unix.MADV_DONTDUMP)
		}
	}
}

// forgetCode gives back the pages of the program that were read on the way here: the initialisation
// of the runtime and of other packages touches megabytes that a guard has no use for. They stay in
// the page cache. A page that was written to (relocations of a program that is linked dynamically)
// exists nowhere else, and is kept.
func forgetCode(program []span) {
	eachRun(program, pagePresent|pageFromFile, func(from, to uintptr) bool { return advise(from, to, unix.MADV_DONTNEED) })
}

func advise(from, to, advice uintptr) bool {
	_, _, errno := syscall.Syscall(unix.SYS_MADVISE, from, to-from, advice)
	return errno == 0
}

// lockMemory keeps in memory what is there, page by page: Go reserves far more address space than
// an ordinary user may lock, so mlockall is out of the question. It reports whether everything was
// locked.
func lockMemory(program []span) bool {
	data := mappings("rw-") // first, so that no page is touched after its turn
	code := eachRun(program, pagePresent, lock)
	return eachRun(data, pagePresent, lock) && code
}

// eachRun calls f for each run of pages in spans whose entries have all bits of want. It reports
// whether there are spans, and f always returned true.
func eachRun(spans []span, want uint64, f func(from, to uintptr) bool) bool {
	fd, err := unix.Open("/proc/self/pagemap", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	all := len(spans) > 0
	for _, s := range spans {
		all = eachRunOf(fd, s.from, s.to, want, f) && all
	}
	return all
}

// mappings lists the mappings that have these permissions; none if that cannot be read.
func mappings(permissions string) (spans []span) {
	raw, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(raw)) {
		if from, to, ok := mapping(line, permissions); ok {
			spans = append(spans, span{from, to})
		}
	}
	return spans
}

// mapping reads a line of /proc/PID/maps if its permissions begin with these. The kernel's own
// mappings are left out.
func mapping(line, permissions string) (from, to uintptr, ok bool) {
	addresses, rest, _ := strings.Cut(line, " ")
	if !strings.HasPrefix(rest, permissions) || strings.Contains(rest, "[v") {
		return 0, 0, false
	}
	first, last, _ := strings.Cut(addresses, "-")
	a, err1 := strconv.ParseUint(first, 16, 64)
	b, err2 := strconv.ParseUint(last, 16, 64)
	return uintptr(a), uintptr(b), err1 == nil && err2 == nil
}

func eachRunOf(pagemap int, from, to uintptr, want uint64, f func(from, to uintptr) bool) bool {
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

// lock locks pages without touching them: a page that is shared with the agent stays shared until
// somebody writes to it.
func lock(from, to uintptr) bool {
	_, _, errno := syscall.Syscall(unix.SYS_MLOCK2, from, to-from, unix.MLOCK_ONFAULT)
	return errno == 0
}

// touchCode reads a byte of each page of the code that a guard can come to: its own, and that of
// the runtime and of system calls.
func touchCode() {
	for _, f := range [...]uintptr{codeOf(Enter), codeOf(runtime.GC), codeOf(syscall.Getpid), codeOf(bytes.Count)} {
		touchPackage(f)
	}
}

func codeOf(f any) uintptr {
	return **(**uintptr)(unsafe.Add(unsafe.Pointer(&f), unsafe.Sizeof(uintptr(0))))
}

// touchPackage goes from function to function, both ways, while they are of the same package: the
// linker lays them out together.
func touchPackage(at uintptr) {
	name := packageOf(at)
	page := uintptr(os.Getpagesize())
	for _, step := range [...]uintptr{page, -page} {
		for p := at; packageOf(p) == name; p += step {
			touched.Store(*(*uint32)(unsafe.Add(unsafe.Pointer(nil), p&^3)))
		}
	}
}

// touched keeps the compiler from leaving out a read whose result nobody wants.
var touched atomic.Uint32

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
