//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// journal records the rounds of the aging clusters, or of the calm ones.
type journal struct {
	name, dir string
	out       io.Writer
	rounds    []Round
}

func (k Soak) openJournal(name string) (j *journal, err error) {
	j = &journal{name: name, dir: k.Dir, out: k.Machine.Report}
	j.rounds, err = jsonl.Read[Round](j.file())
	return j, err
}

func (j *journal) file() string { return filepath.Join(j.dir, j.name+".jsonl") }

// operations counts the rounds, without those that create a cluster.
func (j *journal) operations() (n int) {
	for _, r := range j.rounds {
		if r.Operation != creationName {
			n++
		}
	}
	return n
}

func timeOf(rounds []Round) (sum time.Duration) {
	for _, r := range rounds {
		sum += r.Took
	}
	return sum
}

// play plays a round and records it. An interrupted round leaves its logs, but no record.
func (j *journal) play(ctx context.Context, c *cluster, o soakOperation, f *soakFault) error {
	r := c.playRound(ctx, o, f)
	if ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), c.SaveLogs(filepath.Join(j.dir, j.name+"-interrupted")))
	}
	var outcome error
	if r.Failure != nil {
		r.Evidence = filepath.Join(j.dir, fmt.Sprint(j.name, "-", len(j.rounds)+1))
		outcome = cmp.Or(c.SaveLogs(r.Evidence), errRoundFailed)
	}
	j.rounds = append(j.rounds, r)
	j.printRound(len(j.rounds) - 1)
	return cmp.Or(jsonl.Append(j.file(), r), outcome)
}

func (r Round) name() string { return strings.TrimSuffix(r.Operation+"+"+r.Fault, "+") }

// excusingStall is the retry_timeout of a generated file: the agents need not ride out more.
const excusingStall = 4 * time.Second

const verdictFailed = "FAIL"

// verdict lets a stalled machine excuse an outage, but never damage. A high load excuses nothing,
// because it is what brings races out.
func (r Round) verdict() string {
	switch {
	case r.Skipped != "":
		return "skip"
	case r.Failure == nil:
		return "ok"
	case r.Stall >= excusingStall && (r.Failure.Point == setups.Healed || r.Failure.Point == setups.Answered):
		return "stall"
	}
	return verdictFailed
}

func (j *journal) printRound(i int) {
	r := j.rounds[i]
	text := fmt.Sprintf("%-5s %s %3d at %-8v %3.0f s  %s", r.verdict(), j.name, i+1,
		timeOf(j.rounds[:i+1]).Round(time.Second), r.Took.Seconds(), r.name())
	switch {
	case r.Operation == creationName:
		text += " " + strings.Join(r.Surroundings, ",")
	case r.Skipped != "":
		text += ": " + r.Skipped
	case r.Fault != "" && !r.Overlapped:
		text += " (no overlap)"
	}
	if r.Failure != nil {
		text += r.describeFailure() + "\nthe last rounds: " + replayCommand(j.rounds[:i+1])
	}
	fmt.Fprintln(j.out, strings.ReplaceAll(text, "\n", "\n\t"))
}

func (r Round) describeFailure() string {
	return fmt.Sprintf("\n%s: %s\nlongest stall: %v; load per CPU: %d; evidence: %s",
		r.Failure.Point, abridge(r.Failure.Reason), r.Stall.Round(time.Millisecond), r.Load, r.Evidence)
}

// abridge keeps a failed command, and the end of its output.
func abridge(reason string) string {
	const head, tail = 300, 700
	if text := []rune(reason); len(text) > head+tail {
		return string(text[:head]) + " ...\n... " + string(text[len(text)-tail:])
	}
	return reason
}

// replayCommand plays the last rounds of a cluster on a new one.
func replayCommand(rounds []Round) string {
	var last []string
	for _, r := range slices.Backward(rounds) {
		if named(soakOperations(), r.Operation) == nil || len(last) == 3 {
			break
		}
		last = slices.Insert(last, 0, r.name())
	}
	return fmt.Sprintf("make soak SURROUNDINGS=%s ROUNDS=%s",
		strings.Join(rounds[len(rounds)-1].Surroundings, ","), cmp.Or(strings.Join(last, ","), monitoring.name))
}

// printSummary returns the number of failures.
func (j *journal) printSummary() int {
	if len(j.rounds) == 0 {
		return 0
	}
	fmt.Fprintf(j.out, "\nSummary of the %s clusters\n", j.name)
	verdicts, pairs, skipped, counts := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	for i, r := range j.rounds {
		if verdicts[r.verdict()]++; r.Failure != nil {
			j.printRound(i)
		}
		if r.Overlapped {
			pairs[r.name()]++
		}
		if r.Skipped != "" {
			skipped[r.Operation]++
		}
		for what, n := range r.Counts {
			counts[what] += n
		}
	}
	printCounts(j.out, fmt.Sprintf("%d rounds in %v", len(j.rounds), timeOf(j.rounds).Round(time.Second)), verdicts)
	printCounts(j.out, fmt.Sprintf("%d pairs overlapped", len(pairs)), pairs)
	printCounts(j.out, "Skipped", skipped)
	printCounts(j.out, "Done", counts)
	j.printOldest()
	return verdicts[verdictFailed]
}

func printCounts(out io.Writer, title string, counts map[string]int) {
	var items []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		items = append(items, fmt.Sprintf("%s (%d)", name, counts[name]))
	}
	fmt.Fprintf(out, "%s: %s\n", title, cmp.Or(strings.Join(items, ", "), "none"))
}

func (j *journal) printOldest() {
	var current, oldest []usage
	var age time.Duration
	for _, r := range j.rounds {
		if r.Operation == creationName {
			current = nil
		}
		if current = append(current, r.Usage); r.Age > age {
			oldest, age = current, r.Age
		}
	}
	fmt.Fprintf(j.out, "The oldest cluster lived for %v and %d rounds. The highest usage among its members:\n",
		age.Round(time.Second), len(oldest))
	for _, resource := range slices.Sorted(maps.Keys(growthSlack)) {
		if s := seriesOf(oldest, resource); len(s) > 0 {
			fmt.Fprintf(j.out, "  %-24s first %6d, middle %6d, last %6d, peak %6d\n",
				resource, s[0], s[len(s)/2], s[len(s)-1], slices.Max(s))
		}
	}
}
