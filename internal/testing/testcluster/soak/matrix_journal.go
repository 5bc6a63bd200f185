//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// cellJournal records the cells of a matrix. The last record of a cell is its result.
type cellJournal struct {
	dir string
	out io.Writer

	mu     sync.Mutex
	rounds []Round
}

func openCellJournal(dir string, out io.Writer) (j *cellJournal, err error) {
	j = &cellJournal{dir: dir, out: out}
	j.rounds, err = jsonl.Read[Round](j.file())
	return j, err
}

func (j *cellJournal) file() string { return filepath.Join(j.dir, "cells.jsonl") }

// last returns nil for a cell that has not been played.
func (j *cellJournal) last(name string) *Round {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range slices.Backward(j.rounds) {
		if r.Operation == name {
			return &r
		}
	}
	return nil
}

func (j *cellJournal) filter(cells []cell, keeps func(*Round) bool) []cell {
	return slices.DeleteFunc(slices.Clone(cells), func(x cell) bool { return !keeps(j.last(x.name)) })
}

func (r *Round) hasPassed() bool { return r.Failure == nil && r.Skipped == "" }

// deservesIdleMachine reports whether a cell has missed only its time limit, beside other clusters.
// No other failure is repeated, because a second try could hide a race.
func (r *Round) deservesIdleMachine() bool {
	return r != nil && r.Failure != nil && r.Failure.Point == Timely && !r.Alone
}

// record saves the evidence of a failure. An interrupted cell leaves its logs, but no record.
func (j *cellJournal) record(ctx context.Context, c *cluster, r Round) (err error) {
	evidence := filepath.Join(j.dir, strings.ReplaceAll(r.Operation, "/", "_"))
	if ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), c.SaveLogs(evidence+"-interrupted"))
	}
	if r.Failure != nil {
		r.Evidence = evidence + r.Began.Format("-0102-150405")
		err = errors.Join(os.MkdirAll(r.Evidence, 0o755), c.SaveLogs(r.Evidence))
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.rounds = append(j.rounds, r)
	j.printCell(r)
	return errors.Join(err, jsonl.Append(j.file(), r))
}

// cellVerdict excuses no stall, unlike that of a soak: a cell that was late is repeated instead.
func (r Round) cellVerdict() string {
	r.Stall = 0
	return r.verdict()
}

func (j *cellJournal) printCell(r Round) {
	text := fmt.Sprintf("%-4s %3.0f s, outage %4.1f s  %s on %s", r.cellVerdict(), r.Took.Seconds(),
		r.Outage.Seconds(), r.Operation, strings.Join(r.Surroundings, ","))
	switch {
	case r.Skipped != "":
		text += ": " + r.Skipped
	case r.Failure != nil:
		text += r.describeFailure() + "\nto play it again: " + replayCell(r)
	}
	fmt.Fprintln(j.out, strings.ReplaceAll(text, "\n", "\n\t"))
}

// printSummary repeats the cells that did not pass, and returns the number of failures.
func (j *cellJournal) printSummary(cells []cell) int {
	fmt.Fprintln(j.out, "\nSummary")
	var played []Round
	verdicts, counts := map[string]int{}, map[string]int{}
	for _, x := range cells {
		r := j.last(x.name)
		if r == nil {
			verdicts["not played"]++
			continue
		}
		played = append(played, *r)
		if verdicts[r.cellVerdict()]++; !r.hasPassed() {
			j.printCell(*r)
		}
		for what, n := range r.Counts {
			counts[what] += n
		}
	}
	printCounts(j.out, "Done", counts)
	printRules(j.out, played)
	printCounts(j.out, fmt.Sprintf("%d cells in %v", len(cells), timeOf(played).Round(time.Second)), verdicts)
	return verdicts[verdictFailed]
}
