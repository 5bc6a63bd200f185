package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestCloneRejectsUselessSource: a server whose copy would be useless is not copied at all.
func TestCloneRejectsUselessSource(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := newNode(t, testConfig(t, a.cfg.BinDir, "b"))
	for _, c := range []struct {
		task postgres.Task
		want []string
	}{
		{
			postgres.Task{SystemID: "7000000000000000001"},
			[]string{
				"a is not copied because it belongs to another cluster", a.observe().Control.SystemID,
				"7000000000000000001",
			},
		},
		{
			postgres.Task{Timeline: 2},
			[]string{"a is not copied because it is on timeline 1, and the leader is on timeline 2"},
		},
	} {
		c.task.Kind, c.task.Upstream = postgres.TaskClone, a.upstream()
		_, err := b.tryRun(c.task)
		wantError(t, err, c.want...)
		if o := b.observe(); o.DataDir != postgres.DataDirEmpty {
			t.Errorf("%+v", o)
		}
	}
	b.mustRun(postgres.Task{
		Kind:     postgres.TaskClone,
		Upstream: a.upstream(),
		SystemID: a.observe().Control.SystemID,
		Timeline: 1,
	})
}
