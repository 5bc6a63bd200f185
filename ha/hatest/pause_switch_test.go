package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// TestPauseDuringTheStopForASwitch pauses the cluster while its leader stops for a restore or for a
// rollback. That voids the request, so the primary must run again.
//
//evidence:restore
func TestPauseDuringTheStopForASwitch(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]switchoverStory{
		"restore":          beginRestore(t, "", false).switchoverStory,
		"restore rollback": beginRestore(t, "", true).switchoverStory,
		"upgrade rollback": beginUpgrade(t, "", true).switchoverStory,
	} {
		a, before := s.w.node("a"), s.w.restores.committed
		a.server.Faults.LastCheckpoint = 2 * time.Second
		for v := a.agent.machine.View; v().Task == nil || v().Task.Task.Kind != postgres.TaskStop; {
			if !s.w.clock.Step(s.w.clock.Now.Add(time.Second)) || s.w.restores.committed != before {
				t.Fatalf("%s: a does not stop", name)
			}
		}
		s.mustDo(`config {"ttl":20,"loop_wait":5,"retry_timeout":5,"pause":true}`, "advance 30s")
		if s.writableName() != "a" || s.w.restores.committed != before || s.w.violation != "" {
			t.Errorf("%s: a is not the primary again; %s\n%s", name, s.w.violation, lastLines(s.w.log.String()))
		}
	}
}
