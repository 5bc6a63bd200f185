package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// dataMutants take a member's name for proof of its data.
var dataMutants = []mutant{
	{"replaced data get no mark", withChangedObservation(func(o *postgres.Observation) {
		o.Restored, o.Replaced, o.Stored = false, nil, postgres.Position{}
	})},
	{"the mark ends at the first start", withChangedObservation(func(o *postgres.Observation) {
		if o.Postmaster != nil {
			o.Replaced = nil
		}
	})},
	{"a disk snapshot is not compared with the store", withChangedObservation(func(o *postgres.Observation) {
		o.Stored = postgres.Position{}
	})},
	{"the WAL of a crashed leader seems shorter", func(*testing.T) Options {
		return Options{Profile: Synchronous, Mutant: Mutant{Event: shortenCrashedWAL}}
	}},
	{"replaced data keep the leader key", withoutRules(lasting, "start.replaced")},
	{"a marked voter leads", withChangedView(lasting,
		func(_ time.Time, v *ha.View) { v.Internal.Data.Withheld = false },
		"vacant.asynchronous")},
	{"every timeline in the archive is followed", withChangedAction(lasting, "vacant.down",
		func(_ *ha.View, a *ha.RunTask) { a.Task.Newest = 0 })},
}

// withChangedObservation is a mutant whose agents misread their servers.
func withChangedObservation(change func(*postgres.Observation)) func(*testing.T) Options {
	misread := func(_ time.Time, e ha.Event) ha.Event {
		if o, ok := e.(ha.Observed); ok {
			change(&o.Observation)
			return o
		}
		return e
	}
	return func(*testing.T) Options { return Options{Profile: lasting, Mutant: Mutant{Event: misread}} }
}

// shortenCrashedWAL overlooks the last page that a crashed primary has written.
func shortenCrashedWAL(_ time.Time, e ha.Event) ha.Event {
	if done, ok := e.(ha.TaskDone); ok && done.Outcome.Crash != nil {
		done.Outcome.Crash.End.LSN -= postgres.WALPageSize
		return done
	}
	return e
}
