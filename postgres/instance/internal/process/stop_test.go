package process

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// fakePostmasterArg makes the test binary look like a postmaster that writes its last checkpoint,
// while a new client is refused every few milliseconds.
const fakePostmasterArg = "refusing"

func init() {
	if len(os.Args) > 1 && os.Args[1] == fakePostmasterArg {
		runtime.LockOSThread() // the kernel lists children by thread, and a postmaster has but one
	}
}

func runFakePostmaster() (code int) {
	endCheckpoint := startWithTitle("postgres: checkpointer performing shutdown checkpoint")
	defer endCheckpoint()
	end := startWithTitle("postgres: app app 127.0.0.1(4711) startup")
	_, _ = os.Stdout.WriteString("ready\n")
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	for {
		select {
		case <-done:
			end()
			return 0
		case <-time.After(5 * time.Millisecond):
		}
		// before the last one ends: there is always one
		next := startWithTitle("postgres: app app 127.0.0.1(4712) startup")
		end()
		end = next
	}
}

// startWithTitle runs a process that shows as title and does nothing until it is told to end.
func startWithTitle(title string) (end func()) {
	cmd := exec.Command("cat")
	cmd.Args = []string{title}
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		panic(err)
	}
	return func() {
		_ = in.Close()
		_ = cmd.Wait()
	}
}

// A monitor whose connections are refused every few seconds must not turn a clean stop into a
// crash.
func TestRefusedClientsDoNotHurryAStop(t *testing.T) {
	cmd := exec.Command("/proc/self/exe", fakePostmasterArg)
	cmd.Stderr = os.Stderr
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err1 != nil || err2 != nil || cmd.Start() != nil {
		t.Fatal("start the server's double")
	}
	defer func() {
		_ = in.Close()
		_ = cmd.Wait()
	}()
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the server's double: %q, %v", line, err)
	}
	r := &Run{ID: postgres.Postmaster{PID: cmd.Process.Pid}, Ended: make(chan struct{})}
	for range 50 { // one that is not scheduled for long is seen twice
		if (&Supervisor{}).isOnlyFinishing(t.Context(), r) {
			return
		}
	}
	t.Error("a server that writes its last checkpoint and refuses clients is never taken for one that only finishes")
}
