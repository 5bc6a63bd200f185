package instance

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// newPrimaryWithTable has reserved no OIDs since its start, so its next table needs a reservation.
func newPrimaryWithTable(t *testing.T) *node {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["autovacuum"], cfg.Settings.Parameters["wal_buffers"] = "off", "4MB"
	a := newPrimary(t, cfg)
	a.sql("CREATE TABLE public.aged (i int PRIMARY KEY); INSERT INTO public.aged SELECT generate_series(1, 900)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.awaitExit()
	a.startAsPrimary()
	return a
}

// crashInRewrite kills a CLUSTER whose WAL is still in memory, and returns the file that it leaves.
func (n *node) crashInRewrite(withPostmaster bool) (file string) {
	o := n.eventually("SQL", func(o postgres.Observation) bool { return o.SQL != nil })
	var victims []int
	if withPostmaster {
		victims = append(victims, o.Postmaster.PID)
	}
	for _, writer := range []string{"walwriter", "background writer"} { // they would flush the WAL
		query := "SELECT pid FROM pg_stat_activity WHERE backend_type = '" + writer + "'"
		n.eventually("an idle "+writer, func(postgres.Observation) bool {
			return n.sql(query+" AND wait_event_type = 'Activity'") != ""
		})
		victims = append(victims, n.freeze(query))
	}
	rows, err := n.client("BEGIN; CLUSTER public.aged USING aged_pkey").
		Query(n.t.Context(), "SELECT pg_relation_filepath('public.aged'), pg_backend_pid()")
	n.must(err)
	backend, err := strconv.Atoi(*rows[0][1])
	n.must(err)
	n.must(unix.Kill(backend, unix.SIGSTOP)) // or it would notice the crash, and remove its file
	for _, pid := range append(victims, backend) {
		_ = unix.Kill(pid, unix.SIGKILL) // the first kill may have ended the others
	}
	if withPostmaster {
		n.awaitExit()
	}
	return *rows[0][0]
}

// reportsLeftover is a condition for eventually. Any file matches "".
func reportsLeftover(file string) func(postgres.Observation) bool {
	return func(o postgres.Observation) bool {
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool {
			return a.Kind == postgres.LeftoverFiles && strings.Contains(a.Cause, file)
		})
	}
}

//tier:newest
func TestLeftoverFileIsReported(t *testing.T) {
	for name, withPostmaster := range map[string]bool{"the server crashes": true, "a backend crashes": false} {
		t.Run(name, func(t *testing.T) {
			a := newPrimaryWithTable(t)
			file := a.crashInRewrite(withPostmaster)
			if withPostmaster {
				a.startAsPrimary()
			}
			a.eventually("a report of "+file, reportsLeftover(file))

			a.mustRun(postgres.Task{Kind: postgres.TaskStop})
			a.detach()
			a = newNode(t, a.cfg)
			a.mustRun(postgres.Task{Kind: postgres.TaskStart})
			a.eventually("the report of a new agent", reportsLeftover(file))
			if info, err := os.Stat(a.data.Under(file)); err != nil || info.Size() == 0 {
				t.Errorf("the file was not left alone: %v", err)
			}
		})
	}
}

// A primary skips the number of a file that exists, so no later primary assigns it.
func TestLeftoverFileBecomesHarmless(t *testing.T) {
	a := newPrimaryWithTable(t)
	file := a.crashInRewrite(true)
	a.startAsPrimary()
	a.eventually("a report of "+file, reportsLeftover(file))
	a.sql("SELECT lo_create(0)") // the checkpoint has the end of this reservation, and not the counter
	b := standbyOf(t, a, "b")
	for _, n := range []*node{a, b} {
		if n.data.SearchLeftovers(t.Context()); !reportsLeftover(file)(n.observe()) {
			t.Errorf("%s does not report %s", n.cfg.Name, file)
		}
	}

	a.sql("SELECT count(lo_unlink(lo_create(0))) FROM generate_series(1, 1000)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.startAsPrimary()
	if o := a.observe(); reportsLeftover("")(o) {
		t.Errorf("after a clean shutdown, the primary reports %v", o.Ails)
	}

	// The clone has the file too, and goes on from that counter.
	a.sql("CREATE TABLE public.last ()")
	b.awaitResult("SELECT count(*) FROM pg_class WHERE relname = 'last'", "1")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.sql("SELECT lo_create(0)")
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	b.data.SearchLeftovers(t.Context())
	if o := b.observe(); reportsLeftover("")(o) {
		t.Errorf("after its promotion, the clone reports %v", o.Ails)
	}
}

// The WAL describes these files, although their numbers are ahead of the last checkpoint's counter.
func TestOrdinaryCrashLeavesNoFiles(t *testing.T) {
	a := newPrimaryWithTable(t)
	a.client("BEGIN; CREATE TABLE public.open AS SELECT 1")
	a.sql("CREATE TABLE public.recent AS SELECT 1; CREATE UNLOGGED TABLE public.u AS SELECT 1")
	for _, start := range []postgres.Task{{Kind: postgres.TaskStart, AsPrimary: true}, {Kind: postgres.TaskStart}} {
		a.sql("CLUSTER public.aged USING aged_pkey")
		a.must(a.Kill("a crash"))
		a.awaitExit()
		a.mustRun(start)
		if !start.AsPrimary {
			a.mustRun(postgres.Task{Kind: postgres.TaskPromote})
			a.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
		}
		a.sql("CLUSTER public.aged USING aged_pkey")
		a.data.SearchLeftovers(t.Context())
		if l, err := a.data.Leftovers(); err != nil || len(l.Files) > 0 || !l.Recovered.IsZero() {
			t.Errorf("after %+v: %+v, %v", start, l, err)
		}
	}
}

func TestLeftoverFileAndRewind(t *testing.T) {
	for name, survives := range map[string]bool{"the leader has the number": true, "the rewind removes it": false} {
		t.Run(name, func(t *testing.T) {
			a := newPrimaryWithTable(t)
			b := standbyOf(t, a, "b")
			file := a.crashInRewrite(true)
			b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
			const create = "CREATE TABLE public.fresh AS SELECT 1"
			if survives {
				b.sql(create)
			}
			b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
			a.mustRun(postgres.Task{Kind: postgres.TaskRecover})
			a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
			a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
			if !survives {
				b.sql(create)
			}
			b.awaitResult("SELECT pg_relation_filepath('public.fresh')", file)
			a.awaitResult("SELECT count(*) FROM pg_class WHERE relname = 'fresh'", "1")
			a.sql("CHECKPOINT")
			if o := a.observe(); reportsLeftover("")(o) != survives {
				t.Errorf("the problems are %v", o.Ails)
			}
		})
	}
}
