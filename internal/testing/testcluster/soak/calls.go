//go:build linux

package soak

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// callKind is a program and a verb, such as postgres-start. calls_shim.sh derives it.
type callKind string

func (k callKind) isAny(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(string(k), prefix) })
}

const (
	serverStart  = "postgres-start"
	settingQuery = "postgres-query"
	backupCall   = "pgbackrest-backup"
	archiveCalls = "pgbackrest-archive"
	segmentFetch = "pgbackrest-archive-get"
)

func (k callKind) asksVersion() bool { return strings.HasSuffix(string(k), "-version") }

// isIncidental reports whether such calls poll, or whether the background makes them anyway. They
// count as one, and whether they come at all depends on the timing and on PostgreSQL's version.
func (k callKind) isIncidental() bool {
	return k.isContextFree() || k.isAny(archiveCalls, "pgbackrest-info") || k.asksVersion()
}

// isContextFree reports whether such calls serve the same purpose in each operation, so that the
// cells of one operation are enough.
func (k callKind) isContextFree() bool {
	return k.isAny(settingQuery, "pgbackrest-repo", "pg_waldump")
}

// The ways in which a call goes wrong. The last two last until the repair.
const (
	failsBefore  = "fails-before"
	failsAfter   = "fails-after"
	hangs        = "hangs"
	keepsFailing = "keeps-failing" // and so do the later calls of its kind, on all hosts
)

func (o callOperation) failuresOf(k callKind) []string {
	switch {
	case k.isAny(archiveCalls) && !o.triesArchive(k), k.asksVersion(), k.isContextFree():
		return []string{hangs, keepsFailing} // the caller repeats these, or makes several
	case k.isAny(serverStart, "postgres-trial"): // a server must replace its shim, so nothing can follow it
		return []string{failsBefore, hangs, keepsFailing}
	case k.isAny("postgres-check", "pgbackrest-info", "pg_controldata", "pgbackrest-help", segmentFetch+"-"):
		return []string{failsBefore, hangs, keepsFailing} // these leave no work behind
	}
	return []string{failsBefore, failsAfter, hangs, keepsFailing}
}

// triesArchive reports whether the operation itself depends on such calls of the archive.
func (o callOperation) triesArchive(k callKind) bool { return k.isAny(o.archiveUse...) }

// mostCalls is how many calls of a kind get cells.
func (o callOperation) mostCalls(k callKind) int {
	switch {
	case k == segmentFetch && o.triesArchive(k):
		return 2 // a backup needs the first segment, but a recovery can end without the second
	case k.isIncidental():
		return 1
	case k.isAny("postgres-check", "pg_basebackup", "pg_checksums", "pg_controldata", "pg_dump", "pg_restore",
		"pgbackrest-restore"):
		return 1 // the others repeat it for another member or database
	case k == backupCall:
		return 2 // after a restore or an upgrade, the agent takes one, and so does the operator
	}
	return math.MaxInt
}

// callCells is the second matrix: in each operation, each call of a program goes wrong in each way.
func callCells() (cells []cell) {
	hasCells := map[callKind]bool{}
	for _, o := range callOperations() {
		cells = append(cells, o.cell("count", o.checkList))
		counts := countsIn(listedCalls, o.name)
		for _, kind := range slices.Sorted(maps.Keys(counts)) {
			if !kind.isContextFree() || !hasCells[kind] {
				cells, hasCells[kind] = append(cells, o.cellsOf(kind, counts[kind])...), true
			}
		}
	}
	return cells
}

func (o callOperation) cellsOf(kind callKind, count int) (cells []cell) {
	if kind == settingQuery+"-archive_library" {
		o.surroundings = []string{"postgres15"} // the first version that has this setting
	}
	earlier := countsIn(listedCalls, o.beginsAs)[kind]
	for n := earlier + 1; n <= earlier+min(count-earlier, o.mostCalls(kind)); n++ {
		for _, how := range o.failuresOf(kind) {
			play := func(c *cluster, ctx context.Context) error { return o.run(c, ctx, &callFault{kind, n, how}) }
			cells = append(cells, o.cell(fmt.Sprintf("%s-%d/%s", kind, n, how), play))
		}
	}
	return cells
}

// cell takes the embedded store, because no call depends on the store.
func (o callOperation) cell(name string, play action) cell {
	x := newCell("call/"+o.name+"/"+name, play, append([]string{withShims, embeddedEtcd}, o.surroundings...)...)
	x.needs, x.withoutChores, x.endsCluster = o.needs, o.withoutChores, o.endsCluster
	return x
}
