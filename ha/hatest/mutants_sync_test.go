package hatest

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// syncMutants break synchronous replication in a whole cluster. Package synchronous has mutants of
// the planner.
var syncMutants = []mutant{
	{"a standby outside of the sync key is elected", without(Synchronous, "vacant.asynchronous")},
	{"a voter leads without votes", misled(Synchronous, noQuorum, "vacant.asynchronous")},
	{"a standby enters the sync key before it has caught up", misled(Synchronous, allCaughtUp, "sync.keep")},
	{"the sync key is not kept up", without(Synchronous, "sync.keep")},
	{"the sync key is not passed on before a promotion", func(t *testing.T) Options {
		o := misled(Synchronous, asynchronous, "leader.promote")(t)
		o.Rules, _ = o.Rules.Replace("sync.promote", passing)
		return o
	}},
	{"a leader that gives up leaves its own sync key", altered(Synchronous, "leader.promote-failed", func(_ *ha.View, a *ha.ReleaseKey) { a.Request.Sync = nil })},
	{"a restarted agent clears the names", altered(Synchronous, "pulse.configure", func(_ *ha.View, a *ha.Configure) { a.Settings.KeepSyncNames = false })},
	{"a crashed primary comes back open", altered(Synchronous, "leader.start", func(_ *ha.View, a *ha.RunTask) { a.Task.Closed = false })},
	{"a crashed primary opens when a standby connects", misled(Synchronous, allCaughtUp, "sync.open")},
	{"a crashed primary opens when its time is over", altered(Synchronous, "leader.catch-up-failed", func(_ *ha.View, a *ha.RunTask) {
		*a = ha.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}}
	})},
	{"a crashed primary never opens", without(Synchronous, "sync.open", "leader.catch-up-failed")},
	{"a standby counts what it has replayed, not what it has flushed", func(*testing.T) Options {
		return Options{Profile: Synchronous, Mutant: Mutant{Event: replayedOnly}}
	}},
}

func asynchronous(_ time.Time, v *ha.View) { v.Settings.Sync = ha.SyncSettings{} }

func noQuorum(_ time.Time, v *ha.View) {
	if k := v.Store.Cluster.Sync; k != nil {
		lowered := *k
		lowered.Quorum, v.Store.Cluster.Sync = 0, &lowered
	}
}

// changeFacts changes a copy of what SQL has told.
func changeFacts(o *postgres.Observation, change func(*postgres.SQLFacts)) {
	if o.SQL != nil {
		facts := *o.SQL
		facts.Senders = slices.Clone(facts.Senders)
		change(&facts)
		o.SQL = &facts
	}
}

func allCaughtUp(_ time.Time, v *ha.View) {
	v.Sync.InForce = v.Sync.Shown
	changeFacts(&v.Local.Obs, func(f *postgres.SQLFacts) {
		for i := range f.Senders {
			f.Senders[i].Flush = f.Flush
		}
	})
}

func replayedOnly(_ time.Time, e ha.Event) ha.Event {
	seen, ok := e.(ha.Observed)
	if !ok {
		return e
	}
	changeFacts(&seen.Observation, func(f *postgres.SQLFacts) { f.Received = f.Replayed })
	return seen
}
