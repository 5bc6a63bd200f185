//go:build linux

package setups

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// Campaign plays set-ups until every pair of its traits has met every operation.
type Campaign struct {
	Seed   uint64
	Traits []Trait // that the machine can play
	Jobs   int     // set-ups at a time
	Shrink bool    // otherwise a failure is reported as it is, and its pairs are not tried again
	// Dir holds the logs of failures, and the journal from which an interrupted campaign resumes.
	Dir      string
	Progress io.Writer
	// Play is the function Play, on some machine.
	Play func(ctx context.Context, script Script, logs string) (*Failure, error)
}

// Result is what a campaign has done, also before it was interrupted.
type Result struct {
	Passed   []Script
	Findings []Finding
	Pairs    int // of traits, in set-ups that have passed
	Seconds  int // the sum over all set-ups
}

// jobResult is what a job reports. It has no entry if a known finding explains its failure.
type jobResult struct {
	script Script
	entry  *journalEntry
	err    error
}

// Run plays what the journal does not have yet.
func (c Campaign) Run(ctx context.Context) (Result, error) {
	journal := filepath.Join(c.Dir, "journal.jsonl")
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return Result{}, err
	}
	entries, err := jsonl.Read[journalEntry](journal)
	if err != nil {
		return Result{}, err
	}
	p := newPlan(c.Seed, c.Traits)
	for _, e := range entries {
		c.updatePlan(p, e)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	outcomes := make(chan jobResult)
	for running := 0; ; running-- {
		for ; running < c.Jobs && ctx.Err() == nil; running++ {
			script, ok := p.next()
			if !ok {
				break
			}
			p.addCoverage(script.Traits, 1)
			go func() { outcomes <- c.job(ctx, script, journal) }()
		}
		if running == 0 {
			return resultOf(entries), context.Cause(ctx)
		}
		o := <-outcomes
		p.addCoverage(o.script.Traits, -1)
		if o.err == nil && o.entry != nil {
			entries = append(entries, *o.entry)
			c.updatePlan(p, *o.entry)
			c.printProgress(*o.entry, len(p.uncoveredPairs()))
			o.err = jsonl.Append(journal, *o.entry)
		}
		if o.err != nil {
			cancel(fmt.Errorf("%s: %w", o.script, o.err))
		}
	}
}

func (c Campaign) updatePlan(p *plan, e journalEntry) {
	switch {
	case e.Passed != nil:
		p.addCoverage(e.Passed.Traits, 1)
	case c.Shrink:
		p.findings = append(p.findings, *e.Finding)
	default:
		p.addCoverage(e.Finding.Script.Traits, 1)
	}
}

func (c Campaign) printProgress(e journalEntry, open int) {
	if e.Passed != nil {
		traits := strings.Join(e.Passed.Traits, ",")
		fmt.Fprintf(c.Progress, "ok   %3d s  %s (%d pairs to begin)\n", e.Seconds, traits, open)
		return
	}
	fmt.Fprintf(c.Progress, "FAIL %3d s  %s\n", e.Seconds, e.Finding)
}

func (f Finding) String() string {
	once := ""
	if f.Once {
		once = " (it passed when it was played again)"
	}
	reason := strings.ReplaceAll(f.Failure.String(), "\n", "\n\t")
	return fmt.Sprintf("%s\n\t%s%s\n\tlogs: %s", f.Script, reason, once, f.Logs)
}

// job plays a script, and shrinks its failure.
func (c Campaign) job(ctx context.Context, script Script, journal string) jobResult {
	began := time.Now()
	found, err := c.Try(ctx, script)
	if found != nil && c.Shrink {
		first, explained := *found, false
		fmt.Fprintf(c.Progress, "shrinking this failure, which takes minutes: %s\n", first)
		*found = shrink(first, func(smaller Script) (again *Finding) {
			// A parallel job may have found and shrunk the same fault.
			if explained = explained || isFindingInJournal(journal, first); err == nil && !explained {
				again, err = c.Try(ctx, smaller)
			}
			return again
		})
		if explained || isFindingInJournal(journal, *found) {
			return jobResult{script: script, err: err}
		}
	}
	e := &journalEntry{Finding: found, Seconds: int(time.Since(began).Seconds())}
	if found == nil {
		e.Passed = &script
	}
	return jobResult{script, e, err}
}

// Try plays one script. The finding is nil if it passes.
func (c Campaign) Try(ctx context.Context, script Script) (*Finding, error) {
	logs := filepath.Join(c.Dir, fmt.Sprintf("logs-%.4x", sha256.Sum256([]byte(script.String()))))
	failure, err := c.Play(ctx, script, logs)
	if err != nil || failure == nil {
		return nil, err
	}
	return &Finding{Script: script, Failure: *failure, Logs: logs}, nil
}

// isFindingInJournal reports whether the journal has a finding with some of these traits, at the
// same operation.
func isFindingInJournal(journal string, f Finding) bool {
	entries, _ := jsonl.Read[journalEntry](journal) // a line that is being written only costs another try
	return slices.ContainsFunc(entries, func(e journalEntry) bool {
		known := e.Finding
		return known != nil && known.appliesTo(f.Script.Traits) && known.Failure.Operation == f.Failure.Operation
	})
}

func resultOf(entries []journalEntry) Result {
	var r Result
	pairs := map[pair]bool{}
	for _, e := range entries {
		r.Seconds += e.Seconds
		if e.Passed == nil {
			r.Findings = append(r.Findings, *e.Finding)
			continue
		}
		r.Passed = append(r.Passed, *e.Passed)
		for _, p := range pairsOf(e.Passed.Traits) {
			pairs[p] = true
		}
	}
	r.Pairs = len(pairs)
	return r
}

// Planned lists the set-ups that a campaign plays if none fails.
func Planned(seed uint64, traits []Trait) []Script {
	p := newPlan(seed, traits)
	var scripts []Script
	for script, ok := p.next(); ok; script, ok = p.next() {
		p.addCoverage(script.Traits, 1)
		scripts = append(scripts, script)
	}
	return scripts
}
