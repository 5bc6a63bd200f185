//go:build linux

package soak

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
)

// listedCalls has a line for each operation and kind of call, with the count of a clean run. It
// makes the cells known without a cluster.
//
//go:embed calls.txt
var listedCalls string

const (
	// callsFile is relative to the root of the checkout, where a matrix runs.
	callsFile = "internal/testing/testcluster/soak/calls.txt"
	// updateVariable makes the cells that count write their result to callsFile.
	updateVariable = "UPDATE_CALLS"
)

func countsIn(list, operation string) map[callKind]int {
	counts := map[callKind]int{}
	for line := range strings.Lines(list) {
		var name string
		var kind callKind
		var count int
		if _, err := fmt.Sscan(line, &name, &kind, &count); err == nil && name == operation {
			counts[kind] = count
		}
	}
	return counts
}

// withCounts replaces the lines of an operation.
func withCounts(list, operation string, counts map[callKind]int) string {
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(list)), func(line string) bool {
		return strings.HasPrefix(line, operation+" ")
	})
	for kind, count := range counts {
		lines = append(lines, fmt.Sprintln(operation, kind, count))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// rewriting is held by the one cluster that changes callsFile.
var rewriting sync.Mutex

func rewriteCounts(operation string, counts map[callKind]int) error {
	rewriting.Lock()
	defer rewriting.Unlock()
	list, err := os.ReadFile(callsFile)
	if err != nil {
		return err
	}
	return os.WriteFile(callsFile, []byte(withCounts(string(list), operation, counts)), 0o644)
}

// checkList is the clean run. It fails if the operation would now have other cells.
func (o callOperation) checkList(c *cluster, ctx context.Context) error {
	if err := o.run(c, ctx, nil); err != nil {
		return err
	}
	counts, log, err := c.shims().count()
	if err != nil {
		return err
	}
	if os.Getenv(updateVariable) != "" {
		return rewriteCounts(o.name, counts)
	}
	made, listed := o.certainCalls(counts), o.certainCalls(countsIn(listedCalls, o.name))
	if slices.Equal(made, listed) {
		return nil
	}
	c.logf("the calls were:\n%s", log)
	return fmt.Errorf("the list of calls is out of date: it lacks %v, and %v did not come "+
		"(hint: %s=1 make matrix CELLS=call/%s/count BENCH=-again)",
		without(made, listed), without(listed, made), updateVariable, o.name)
}

// certainCalls leaves out the calls that come or not, depending on the timing.
func (o callOperation) certainCalls(counts map[callKind]int) (names []string) {
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		isCertain := !kind.isIncidental() && !kind.isAny(backupCall, "pg_controldata")
		for n := 1; isCertain && n <= min(counts[kind], o.mostCalls(kind)); n++ {
			names = append(names, fmt.Sprint(kind, "-", n))
		}
	}
	return names
}
