// Package sysfault makes chosen system calls fail, as a container's filter does, or kill the
// process at exactly that point. It uses seccomp. A seccomp filter cannot be removed, and children
// inherit it even across exec, so a test installs it in a process started for that purpose. It
// needs Linux and no privilege.
package sysfault

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Rule describes what happens to a system call.
type Rule struct {
	Call  uint32     // number, unix.SYS_...
	Match []Argument // all must match; if empty, every such call matches
	// Errno is the error of the call. If 0, SIGSYS kills the process before the call takes effect.
	Errno unix.Errno
}

// Argument compares the lower 32 bits of one argument of a call.
type Argument struct {
	Index int // 0 to 5
	Value uint32
	Not   bool // matches any other value
}

// Install applies the rules to all threads of this process and to all future children. The first
// matching rule wins. Calls that match no rule are allowed.
func Install(rules ...Rule) error {
	var program []unix.SockFilter
	for _, r := range rules {
		program = append(program, r.compile()...)
	}
	program = append(program, statement(unix.BPF_RET|unix.BPF_K, unix.SECCOMP_RET_ALLOW))
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("give up new privileges: %w", err)
	}
	p := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	// TSYNC covers all threads, because the Go runtime may make a call on any of them.
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&p)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter: %w", errno)
	}
	return nil
}

// compile returns BPF code that compares the call and its arguments, and jumps past its own end at
// the first mismatch. Offsets are those of struct seccomp_data. The lower half of an argument comes
// first on the little-endian machines that this project is built for.
func (r Rule) compile() []unix.SockFilter {
	action := uint32(unix.SECCOMP_RET_KILL_PROCESS)
	if r.Errno != 0 {
		action = unix.SECCOMP_RET_ERRNO | uint32(r.Errno)
	}
	left := uint8(2 * len(r.Match)) // statements between the next comparison and the last
	code := []unix.SockFilter{statement(bpfLoad, 0), {Code: bpfJumpIfEqual, K: r.Call, Jf: left + 1}}
	for _, a := range r.Match {
		left -= 2
		c := unix.SockFilter{Code: bpfJumpIfEqual, K: a.Value, Jf: left + 1}
		if a.Not {
			c.Jt, c.Jf = c.Jf, 0
		}
		code = append(code, statement(bpfLoad, uint32(16+8*a.Index)), c)
	}
	return append(code, statement(unix.BPF_RET|unix.BPF_K, action))
}

const (
	bpfLoad        = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
	bpfJumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
)

func statement(code uint16, k uint32) unix.SockFilter { return unix.SockFilter{Code: code, K: k} }
