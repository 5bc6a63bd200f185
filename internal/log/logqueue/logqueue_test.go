package logqueue

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// output is a log that can block or fail.
type output struct {
	open chan struct{} // writes wait until it is closed

	mu    sync.Mutex
	err   error
	lines []string
}

func newOutput() (*output, *slog.Logger) {
	o := &output{open: make(chan struct{})}
	return o, Wrap(slog.New(slog.NewTextHandler(o, nil)))
}

func (o *output) Write(p []byte) (int, error) {
	<-o.open
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.lines = append(o.lines, string(p))
	}
	return len(p), o.err
}

func (o *output) setError(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = err
}

func (o *output) text() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Join(o.lines, "")
}

func TestLineIsWrittenBeforeTheCallReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, log := newOutput()
		close(o.open)
		log.With("a", 1).WithGroup("g").Info("first", "b", 2)
		if got := o.text(); !strings.HasSuffix(got, "msg=first a=1 g.b=2\n") {
			t.Errorf("got %q", got)
		}
		if derived := log.With("a", 1); Wrap(derived) != derived || queueOf(derived) != queueOf(log) {
			t.Error("a derived logger has a queue of its own")
		}
	})
}

func TestBlockedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, log := newOutput()
		began := time.Now()
		for i := range 1 + capacity + 7 {
			log.Info("line", "number", i)
		}
		if took := time.Since(began); took != writeTimeout {
			t.Errorf("the calls took %v", took)
		}
		for range 2 { // only the first one waits
			if Flush(log) || time.Since(began) != writeTimeout+flushTimeout {
				t.Errorf("a flush took until %v", time.Since(began))
			}
		}
		if behind, dropped := Backlog(log); behind != flushTimeout || dropped != 7 {
			t.Errorf("behind for %v, with %d dropped lines", behind, dropped)
		}
		close(o.open)
		synctest.Wait()
		got := strings.Split(strings.TrimSpace(o.text()), "\n")
		if len(got) != capacity+2 || !strings.HasSuffix(got[capacity], " number=1000") ||
			!strings.HasSuffix(got[capacity+1], " lines=7 event=log-dropped") {
			t.Errorf("%d lines, which end with %q", len(got), got[len(got)-2:])
		}
		if behind, dropped := Backlog(log); behind != 0 || dropped != 0 || !Flush(log) {
			t.Errorf("afterwards: behind for %v, with %d dropped lines", behind, dropped)
		}
	})
}

func TestFailingLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, log := newOutput()
		close(o.open)
		o.setError(errors.New("the disk is full"))
		log.Info("lost")
		log.Info("lost")
		o.setError(nil)
		log.Info("written")
		if !Flush(log) || !strings.HasSuffix(o.text(), " lines=2 event=log-dropped\n") {
			t.Errorf("got %q", o.text())
		}
	})
}
