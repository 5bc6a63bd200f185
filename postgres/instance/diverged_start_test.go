package instance

import (
	"os"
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

// Another server has overwritten the archived history of our timeline, and a start has fetched it.
func TestStartSucceedsOnceTheArchivedHistoryIsRepaired(t *testing.T) {
	b := standbyOf(t, newPrimary(t, testConfig(t, needServer(t), "a")), "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	own := b.sql("SELECT pg_read_file('pg_wal/00000002.history')")
	archive := t.TempDir()
	b.configureWith(map[string]string{"restore_command": "cp " + archive + "/%f %p"})
	b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	startWith := func(history string) error {
		if err := os.WriteFile(archive+"/00000002.history", []byte(history), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart, Newest: 2})
		return err
	}
	wantError(t, startWith("1\t1/0\tanother server\n"), "is not a child of this server's history")
	if err := startWith(own); err != nil {
		t.Fatal(err)
	}
}
