package instance

import (
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// TestCrashLoop checks that crashes of a child process and of the postmaster count towards the
// problem crash-loop, and that restarts do not.
func TestCrashLoop(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	const query = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"
	start := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}
	isReported := func(o postgres.Observation) bool {
		return slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool { return a.Kind == postgres.CrashLoop })
	}
	awaitSQL := func() postgres.Observation {
		return n.eventually("SQL", func(o postgres.Observation) bool { return o.SQL != nil })
	}
	kill := func(pid int) {
		if err := unix.Kill(pid, unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	killChild := func() {
		old := n.sql(query)
		pid, err := strconv.Atoi(old)
		if err != nil {
			t.Fatal(err)
		}
		kill(pid)
		n.eventually("a new checkpointer", func(postgres.Observation) bool {
			current, err := n.trySQL(query)
			return err == nil && current != "" && current != old
		})
	}

	kill(awaitSQL().Postmaster.PID)
	n.awaitExit()
	n.mustRun(start)
	awaitSQL()
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	n.mustRun(start)
	awaitSQL()
	killChild()
	if o := awaitSQL(); isReported(o) {
		t.Fatalf("two crashes and a restart are reported as a crash loop: %v", o.Ails)
	}
	killChild()
	n.eventually("the problem crash-loop", isReported)

	// The former data may have caused the crashes.
	source := newPrimary(t, testConfig(t, n.cfg.BinDir, "b"))
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.mustRun(postgres.Task{Kind: postgres.TaskWipe})
	n.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: source.upstream()})
	if o := n.observe(); isReported(o) {
		t.Errorf("a new clone reports %v", o.Ails)
	}
}
