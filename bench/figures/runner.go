//go:build linux

package figures

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/usage"
)

// startInterval separates the starts of parts that run side by side. Starting a cluster takes
// seconds of CPU time, and the stores' own elections fail if all start at once.
const startInterval = 6 * time.Second

// runner runs the parts that have no results yet.
type runner struct {
	options
	progress *log.Logger
}

func (o options) resultFile(p part) string { return filepath.Join(o.dir, p.name+".jsonl") }

func (r *runner) runAll(ctx context.Context) error {
	plan := r.plan()
	var errs []error
	for _, p := range r.due(plan.alone) {
		errs = append(errs, r.run(ctx, p))
	}
	steady, steadyDone := r.due(plan.steady), make(chan error, 1)
	go func() { steadyDone <- r.runSideBySide(ctx, steady) }()
	errs = append(errs,
		harness.Sleep(ctx, time.Duration(len(steady))*startInterval),
		r.runSideBySide(ctx, r.due(plan.lostHost)),
		r.runSideBySide(ctx, r.due(plan.patroni)),
		<-steadyDone)
	if ctx.Err() != nil {
		return errors.New("interrupted (hint: the same command goes on from here)")
	}
	return errors.Join(errs...)
}

// due selects the parts that are to run.
func (r *runner) due(all []part) (due []part) {
	for _, p := range all {
		if _, err := os.Stat(r.resultFile(p)); err != nil && r.only.MatchString(p.name) {
			due = append(due, p)
		}
	}
	return due
}

func (r *runner) runSideBySide(ctx context.Context, parts []part) error {
	errs := make([]error, len(parts))
	var running sync.WaitGroup
	for i, p := range parts {
		running.Go(func() {
			if errs[i] = harness.Sleep(ctx, time.Duration(i)*startInterval); errs[i] == nil {
				errs[i] = r.run(ctx, p)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// run runs one part. Its results get their name only if it succeeds.
func (r *runner) run(ctx context.Context, p part) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	report, err := os.Create(filepath.Join(r.dir, p.name+".txt"))
	if err != nil {
		return err
	}
	defer report.Close()
	before, err := usage.ReadMachine()
	if err != nil {
		return err
	}
	r.progress.Println(p.name, "begins")
	began, unfinished := time.Now(), r.resultFile(p)+".unfinished"
	if err := errors.Join(p.run(ctx, unfinished, report), ctx.Err()); err != nil {
		r.progress.Println(p.name, "FAILED")
		return fmt.Errorf("%s: %w (hint: its report is %s)", p.name, err, report.Name())
	}
	after, err := usage.ReadMachine()
	if err != nil {
		return err
	}
	note := fmt.Sprintf("%s took %s, and the machine was %.0f %% busy", p.name,
		time.Since(began).Round(time.Second), 100*(1-(after.Idle-before.Idle)/(after.All-before.All)))
	r.progress.Println(note)
	if _, err := fmt.Fprintf(report, "\n%s\n", note); err != nil {
		return err
	}
	return os.Rename(unfinished, r.resultFile(p))
}
