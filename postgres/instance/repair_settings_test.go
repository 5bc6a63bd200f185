package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// A start that fails on diverged data says nothing about a pending change of the settings.
func TestRepairEndsTheFallbackToPreviousSettings(t *testing.T) {
	t.Run("rewind", func(t *testing.T) { checkSettingsAfter(t, postgres.TaskRewind) })
	t.Run("clone", func(t *testing.T) { checkSettingsAfter(t, postgres.TaskWipe, postgres.TaskClone) })
}

func checkSettingsAfter(t *testing.T, repair ...postgres.TaskKind) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast}
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.mustRun(stop)
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	a.configureWith(map[string]string{
		"shared_buffers":  "21MB",
		"restore_command": "test %f = 00000002.history && cp " + b.cfg.DataDir + "/pg_wal/%f %p",
	})
	a.mustRun(stop)
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskStart})
	wantError(t, err, "is not a child of this server's history")

	for _, kind := range repair {
		a.mustRun(postgres.Task{Kind: kind, Upstream: b.upstream()})
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.eventually("streaming on timeline 2", streamsOn(2))
	if got := a.sql("SHOW shared_buffers"); got != "21MB" {
		t.Errorf("shared_buffers is %s", got)
	}
}
