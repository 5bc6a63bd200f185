package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// PostgreSQL looks for a diverged server's checkpoint in the archived WAL of the new timeline, and
// would wait for it forever. No rewind can run until that start has ended.
func TestDivergedStartEndsDespiteTheArchive(t *testing.T) {
	for name, isInForkSegment := range map[string]bool{"later segment": false, "segment of the fork": true} {
		t.Run(name, func(t *testing.T) {
			a := newPrimary(t, testConfig(t, needServer(t), "a"))
			b := standbyOf(t, a, "b")
			start := postgres.Task{Kind: postgres.TaskStart, Newest: 2}
			stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}
			b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
			b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
			if !isInForkSegment {
				for _, n := range []*node{a, b} {
					n.sql("CREATE TABLE public.filler ()")
					n.sql("SELECT pg_switch_wal()")
				}
			}
			// One long record covers the position of a's checkpoint.
			b.sql("SELECT pg_logical_emit_message(true, '', repeat('x', 2000000))")
			a.sql("CREATE TABLE public.lost AS SELECT 1 AS n")
			a.configureWith(map[string]string{
				"wal_keep_size":   "1GB",
				"restore_command": "case %f in 00000002*) cp " + b.cfg.DataDir + "/pg_wal/%f %p;; *) exit 1;; esac",
			})
			a.mustRun(stop)

			_, err := a.tryRun(start)
			wantError(t, err, "is not a child of this server's history")
			if isInForkSegment { // pg_wal now has the beginning of timeline 2, so it cannot be hidden
				_, err = a.tryRun(start)
				wantError(t, err, "is not a child of this server's history")
			} else {
				a.mustRun(start)
				if got := a.sql("SELECT n FROM public.lost"); got != "1" {
					t.Errorf("the last row is %q", got)
				}
				a.mustRun(stop)
			}
			a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
			a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
			a.eventually("streaming on timeline 2", streamsOn(2))
		})
	}
}
