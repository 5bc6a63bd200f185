package instance

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// overflowingTransaction leaves a prepared transaction with more than 64 subtransactions.
const overflowingTransaction = `BEGIN; DO $$BEGIN FOR i IN 1..100 LOOP
BEGIN INSERT INTO public.t VALUES (i); EXCEPTION WHEN unique_violation THEN NULL; END;
END LOOP; END$$; PREPARE TRANSACTION 'many'`

// newUnopenedStandby returns a primary with that transaction, and a standby that was cloned since.
func newUnopenedStandby(t *testing.T) (a, b *node) {
	t.Helper()
	binDir := needServer(t)
	config := func(name string) Config {
		cfg := testConfig(t, binDir, name)
		cfg.Settings.Parameters["max_prepared_transactions"] = "1"
		return cfg
	}
	a, b = newPrimary(t, config("a")), newNode(t, config("b"))
	a.sql("CREATE TABLE public.t (i int)")
	a.sql(overflowingTransaction)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	return a, b
}

func isUnopened(o postgres.Observation) bool {
	return o.SQL == nil && o.Unopened != nil &&
		slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool { return a.Kind == postgres.StandbyUnopened })
}

// TestUnopenedStandby: a server that admits nobody reports the exact end of its WAL, also beyond a
// switch of timelines, and can be promoted. That holds for a crashed primary too.
func TestUnopenedStandby(t *testing.T) {
	a, b := newUnopenedStandby(t)
	a.sql("INSERT INTO public.t VALUES (0)")
	flushed := a.observe().SQL.Position()
	b.eventually("the row", func(o postgres.Observation) bool {
		return isUnopened(o) && o.Unopened.Replayed >= flushed.LSN
	})

	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	crashed := a.observe() // its WAL may end within a record, which nobody can replay
	end := postgres.Position{Timeline: crashed.Stored.Timeline, LSN: crashed.LastRecordEnd}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if at := a.eventually("a position", isUnopened).Unopened.Position(); at != end {
		t.Fatalf("the WAL of the crashed primary ends at %s, and it reports %s", end, at)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, End: end.LSN})
	a.sql("INSERT INTO public.t VALUES (0)")
	flushed = a.observe().SQL.Position()
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.eventually("the next timeline", func(o postgres.Observation) bool {
		return isUnopened(o) && o.Unopened.Timeline == 2 && o.Unopened.Replayed >= flushed.LSN
	})

	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	s := b.settings()
	s.Parameters["synchronous_standby_names"] = "a"
	b.configure(s)
	f := b.eventually("the synchronous names", func(o postgres.Observation) bool {
		return isUnopened(o) && o.Unopened.SynchronousStandbyNames == "a" && o.Unopened.SyncSettled
	}).Unopened
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 3, End: f.Replayed})
	o := b.observe()
	h, err := b.data.ReadHistory(3)
	if err != nil {
		t.Fatal(err)
	}
	if at := h[len(h)-1]; at.Parent != 2 || at.LSN != f.Replayed {
		t.Errorf("it reported %s, and was promoted at %+v", f.Position(), at)
	}
	if o.Unopened != nil || o.SQL.SynchronousStandbyNames != "a" || b.sql("SELECT count(*) FROM public.t") != "2" {
		t.Errorf("after the promotion: %+v", o.SQL)
	}
}

// TestUnopenedStandbyOpens: the remedy of the finding works.
func TestUnopenedStandbyOpens(t *testing.T) {
	a, b := newUnopenedStandby(t)
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.eventually("the finding", isUnopened)
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: a.upstream()}) // needs no login
	a.sql("COMMIT PREPARED 'many'")
	a.sql("CHECKPOINT")
	b.eventually("clients", func(o postgres.Observation) bool { return o.SQL != nil && o.Unopened == nil })
}

// TestDelayedUnopenedStandby: it has received the end of the transaction, and would replay that in
// an hour. It reports all its WAL, but not as replayed, and can be promoted.
func TestDelayedUnopenedStandby(t *testing.T) {
	a, b := newUnopenedStandby(t)
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	s := b.settings()
	s.RecoveryConf = map[string]string{"recovery_min_apply_delay": "1h"}
	b.configure(s)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	a.sql("COMMIT PREPARED 'many'")
	a.sql("CHECKPOINT")
	flushed := a.observe().SQL.Position()
	f := b.eventually("all WAL", func(o postgres.Observation) bool {
		return isUnopened(o) && o.Unopened.Position().LSN >= flushed.LSN
	}).Unopened
	if f.Replayed >= flushed.LSN {
		t.Errorf("it reports %s as replayed", f.Replayed)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote, Timeline: 2, End: f.Position().LSN})
	if got := b.sql("SELECT count(*) FROM public.t"); got != "100" {
		t.Errorf("%s rows of 100", got)
	}
}
