// Package logrelay lets the server and callbacks share the agent's standard error without blocking.
//
// A postmaster that waits for a full pipe neither stops nor is promoted. So the server writes to a
// pipe of its own, and a small process copies that. The agent cannot do so itself: the server
// outlives it. The process is the agent's own program, which takes this role before its main.
// Callbacks have such a process too, as what they start may outlive the agent as well.
package logrelay

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Writer says whose lines a relay copies. It is also the relay's command line and its name, which
// killing agents or servers by name must not hit.
type Writer string

// The writers.
const (
	Server   Writer = "server-log"
	Callback Writer = "callback-log" // its secrets are hidden
)

// inputFD is the relay's end of the pipe.
const inputFD = 3

const (
	capacity = 1000     // lines that may wait
	maxLine  = 16 << 10 // longer lines are copied in parts
	// blockedAfter is how long the server waits for a log that takes no line. For one that is only
	// slow it keeps waiting, and loses nothing.
	blockedAfter = time.Second
)

func init() {
	if len(os.Args) != 1 {
		return
	}
	name := Writer(os.Args[0])
	if name != Server && name != Callback {
		return
	}
	// It ends after the server, whatever signals their whole group.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGPIPE)
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // only for ps
	name.relay(os.Stderr, os.NewFile(inputFD, "input"))
	os.Exit(0)
}

// Start starts a relay to log, and returns the file to write to. The relay ends when all writers
// have closed that file. failed is called if it ends otherwise.
func (w Writer) Start(log *os.File, failed func(error)) (*os.File, error) {
	input, output, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start the relay of the log: %w", err)
	}
	defer input.Close()
	child, err := os.StartProcess("/proc/self/exe", []string{string(w)}, &os.ProcAttr{
		Dir:   "/",
		Env:   []string{"GOMAXPROCS=1"},
		Files: []*os.File{nil, nil, log, input},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		output.Close()
		return nil, fmt.Errorf("start the relay of the log: %w", err)
	}
	go func() { // ends with the server, which may be after the agent
		if state, err := child.Wait(); err == nil && !state.Success() {
			failed(fmt.Errorf("the relay of the log has ended: %s", state))
		}
	}()
	return output, nil
}

// relay copies lines until from ends. While to is blocked it drops them, and then says how many.
func (w Writer) relay(to io.Writer, from io.Reader) {
	lines, written := make(chan []byte, capacity), make(chan struct{})
	go func() {
		defer close(written)
		for line := range lines {
			if w == Callback {
				line = []byte(redact.Text(string(line)))
			}
			_, _ = to.Write(line) // PostgreSQL ignores such errors too
		}
	}()
	dropped := 0
	for in := bufio.NewReaderSize(from, maxLine); ; {
		line, err := in.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			lines <- append(w.report(dropped), line...)
			break
		}
		if offer(lines, append(w.report(dropped), line...), dropped == 0) {
			dropped = 0
		} else {
			dropped++
		}
	}
	close(lines)
	<-written
}

// offer reports whether line was queued. A full queue is waited for only if mayWait is set.
func offer(lines chan<- []byte, line []byte, mayWait bool) bool {
	select {
	case lines <- line:
		return true
	default:
	}
	if !mayWait {
		return false
	}
	select {
	case lines <- line:
		return true
	case <-time.After(blockedAfter):
		return false
	}
}

// report is the line that stands for dropped ones. It is empty if there are none.
func (w Writer) report(dropped int) []byte {
	if dropped == 0 {
		return nil
	}
	return fmt.Appendf(nil, "%s: %d lines were dropped while the log blocked\n", w, dropped)
}
