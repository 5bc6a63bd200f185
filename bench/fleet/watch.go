//go:build linux

package fleet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/usage"
)

// watcher is the running program of that name.
type watcher struct {
	pid     int
	input   io.Writer
	reports *bufio.Scanner
}

func (b *bench) watch(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, filepath.Join(b.programs, "watcher"), b.proxy.Addr())
	cmd.Stderr = os.Stderr
	input, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	defer stop(cmd)
	w := &watcher{input: input, reports: bufio.NewScanner(output)}
	var costs []cost
	for _, s := range []struct {
		what string
		do   func() error
	}{
		{"watch: each cluster once", func() error { return w.start(cmd, b.clusters) }},
		{fmt.Sprintf("watch: %d loops of positions", b.loops), func() error { return b.runLoops(ctx) }},
		{"watch: a new leader", func() error { return b.changeLeader(ctx, w) }},
		{"watch: held until hints are lost", func() error { return b.overflow(ctx, w) }},
	} {
		c, err := b.step(ctx, s.what, func(c *cost) error { return w.measure(c, s.do) })
		if err != nil {
			return err
		}
		costs = append(costs, c)
	}
	b.expect(costs[0].connections == 1, "one connection for the watch")
	b.expect(costs[1].reads == 0, "no read for a position")
	b.expect(b.clusters > 1000 || costs[len(costs)-1].peakMB < 50, "under 50 MB for the watch")
	return nil
}

func (w *watcher) start(cmd *exec.Cmd, clusters int) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	w.pid = cmd.Process.Pid
	for range clusters {
		if err := errors.Join(w.expectReport(" m0"), w.resume()); err != nil {
			return err
		}
	}
	return nil
}

func (w *watcher) expectReport(suffix string) error {
	if !w.reports.Scan() || !strings.HasSuffix(w.reports.Text(), suffix) {
		return fmt.Errorf("the report is %q, and should end in %q", w.reports.Text(), suffix)
	}
	return nil
}

// resume lets the watcher leave the body of its loop.
func (w *watcher) resume() error {
	_, err := w.input.Write([]byte{0})
	return err
}

func (w *watcher) measure(c *cost, do func() error) (err error) {
	var before time.Duration
	if w.pid != 0 {
		if before, _, err = usage.OfProcess(w.pid); err != nil {
			return err
		}
	}
	if err := do(); err != nil {
		return err
	}
	c.cpu, c.peakMB, err = usage.OfProcess(w.pid)
	c.cpu -= before
	return err
}

func (b *bench) runLoops(ctx context.Context) error {
	for range b.loops {
		if err := b.movePositions(ctx, loopWait); err != nil {
			return err
		}
	}
	return nil
}

// changeLeader leaves the watcher in the body of its loop.
func (b *bench) changeLeader(ctx context.Context, w *watcher) error {
	if err := b.setLeader(ctx, 0, "m1"); err != nil {
		return err
	}
	return w.expectReport(nameOf(0) + " m1")
}

// overflow changes the last cluster's leader, and then so many positions that its hint is lost.
func (b *bench) overflow(ctx context.Context, w *watcher) error {
	last := b.clusters - 1
	if err := b.setLeader(ctx, last, "m2"); err != nil {
		return err
	}
	for writes := 0; writes < 40_000; writes += b.clusters * (members + 1) {
		if err := b.movePositions(ctx, 0); err != nil {
			return err
		}
	}
	return errors.Join(w.resume(), w.expectReport(nameOf(last)+" m2"))
}
