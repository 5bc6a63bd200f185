//go:build linux

package overload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// The busy loops grow from the first run to the last.
const fewestLoops, mostLoops = 27, 63

// loadLead is how long before the guard's first signal the backends start to work.
const loadLead = 1500 * time.Millisecond

// runTimeout bounds one run.
const runTimeout = 3 * time.Minute

// result is what one run has measured.
type result struct {
	commits int
	// The true margin lies between these two. Each is negative if the server was late.
	least, most time.Duration
	load        load
}

// run carries out the series in this process.
func (s *series) run(ctx context.Context, out io.Writer) error {
	dir, err := os.MkdirTemp("", "overload")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := initialize(ctx, s.PGBin, dir); err != nil {
		return err
	}
	var margins []time.Duration
	late, certainlyLate := 0, 0
	for i := range s.Runs {
		loops := fewestLoops + (mostLoops-fewestLoops)*i/max(s.Runs-1, 1)
		work := []workload{waiting, waiting, computing}[i%3]
		r, err := s.runOnce(ctx, dir, work, loops)
		if err != nil {
			return fmt.Errorf("run %d: %w", i+1, err)
		}
		fmt.Fprintf(out,
			"run %2d: margin %5d to %5d ms; %5d commits; %9s, %d busy loops, %3d runnable, load average %.0f\n",
			i+1, r.least.Milliseconds(), r.most.Milliseconds(), r.commits,
			work.name, loops, r.load.runnable, r.load.average)
		if margins = append(margins, r.least); r.least < 0 {
			late++
		}
		if r.most < 0 {
			certainlyLate++
		}
	}
	slices.Sort(margins)
	fmt.Fprintf(out, "%s: of %d runs, %d were late, and %d more may have been; margin at least %d ms, median %d ms\n",
		s.Name, s.Runs, certainlyLate, late-certainlyLate,
		margins[0].Milliseconds(), margins[len(margins)/2].Milliseconds())
	if certainlyLate > 0 || late > 0 && s.Name != "control" { // a doubt never helps to pass
		return cli.WithCode(exitLate, nil)
	}
	return nil
}

// runOnce starts the server, and lets the guard end it.
func (s *series) runOnce(ctx context.Context, dir string, work workload, loops int) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	server, err := startServer(ctx, s.PGBin, dir, s.Backends)
	if err != nil {
		return r, err
	}
	defer server.end()
	clock, err := bootclock.New()
	if err != nil {
		return r, err
	}
	g, err := guard.New(guard.Config{Executable: s.Program, Boottime: clock.Boottime})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, g.Close()) }()
	if problem := g.PriorityError(); s.HasPriority != (problem == nil) {
		return r, fmt.Errorf("the guard should have priority: %v; its problem: %v", s.HasPriority, problem)
	}
	begin, now := time.Now().Round(0), clock.Now() // the server and the kernel use the wall clock
	order := ha.FenceOrder{
		Postmaster: &server.postmaster, At: now, Fast: now.Add(s.Fast), Quit: now.Add(s.Quit), Kill: now.Add(s.Kill),
	}
	if err := errors.Join(g.Arm(ctx, order), server.sendWork(work, begin.Add(s.Fast-loadLead))); err != nil {
		return r, err
	}
	endLoops, err := startLoops(loops)
	defer endLoops()
	if err != nil {
		return r, err
	}
	if r.load, err = peakLoad(ctx, begin.Add(s.Kill)); err != nil {
		return r, err
	}
	acks, err := server.awaitEnd(ctx)
	if err == nil && acks.notBefore.Before(begin.Add(s.Fast-time.Second/2)) {
		err = errors.New("the backends had stopped to commit before the guard acted")
	}
	end := begin.Add(s.TTL)
	r.commits, r.least, r.most = acks.count, end.Sub(acks.notAfter), end.Sub(acks.notBefore)
	return r, err
}

// startLoops starts busy loops. Each has a session of its own, like a backend: the kernel may share
// the CPU between sessions first.
func startLoops(count int) (end func(), err error) {
	var all []*exec.Cmd
	for len(all) < count && err == nil {
		cmd := exec.Command("sh", "-c", "sleep 1; while :; do :; done")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
		if err = cmd.Start(); err == nil {
			all = append(all, cmd)
		}
	}
	return func() {
		for _, cmd := range all {
			_ = cmd.Process.Kill() // it may have ended
		}
		for _, cmd := range all {
			_ = cmd.Wait() // it reports the kill
		}
	}, err
}

// load is what /proc/loadavg says.
type load struct {
	average  float64 // over a minute
	runnable int     // at this moment
}

// peakLoad returns the highest load from now until a time.
func peakLoad(ctx context.Context, until time.Time) (peak load, err error) {
	for isLast := false; !isLast && err == nil; err = harness.Sleep(ctx, 100*time.Millisecond) {
		isLast = time.Now().After(until)
		raw, err := os.ReadFile("/proc/loadavg")
		var l load
		var longer float64
		if err == nil {
			_, err = fmt.Sscanf(string(raw), "%f %f %f %d/", &l.average, &longer, &longer, &l.runnable)
		}
		if err != nil {
			return peak, fmt.Errorf("read the load: %w", err)
		}
		peak = load{max(peak.average, l.average), max(peak.runnable, l.runnable)}
	}
	return peak, err
}
