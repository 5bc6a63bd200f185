package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// A diverged server that finds the leader's history file in the archive cannot start, and the agent
// stops trying. That verdict must not outlive the data that it was about.
func TestFailedStartsEndWithTheirData(t *testing.T) {
	finish := func(v View, kind postgres.TaskKind, fault *Fault) View {
		v.Task = &TaskView{Task: postgres.Task{Kind: kind}}
		TaskDone{Fault: fault}.fold(time.Unix(1e6, 0), &v)
		return v
	}
	refused := finish(View{Settings: settings.DefaultSettings()}, postgres.TaskStart,
		&Fault{Text: "requested timeline 2 is not a child of this server's history"})
	for _, kind := range []postgres.TaskKind{
		postgres.TaskRewind, postgres.TaskClone, postgres.TaskWipe, postgres.TaskSwitch,
	} {
		l := finish(refused, kind, nil).Local
		if l.StartFailures != 0 || l.StartProblem != "" || l.Internal.StartFault != "" {
			t.Errorf("after %s: %d failed starts remain: %q", kind, l.StartFailures, l.StartProblem)
		}
		l = finish(refused, kind, &Fault{Text: "no space left on device"}).Local
		if l.StartFailures != 1 || l.Internal.StartFault != StartRefusesHistory {
			t.Errorf("a failed %s has erased the failed start", kind)
		}
	}
}

// The start after a refusal removes the history file that has caused it, so one refusal proves
// nothing. The matrix has shown that when the crash recovery and the starts kept failing.
func TestRefusalsOfHistoryAreCountedByThemselves(t *testing.T) {
	const refusal = "requested timeline 2 is not a child of this server's history"
	v := View{Settings: settings.DefaultSettings()}
	for n, step := range []struct {
		problem string
		want    int
	}{{"out of memory", 1}, {"out of memory", 2}, {refusal, 1}, {refusal, 2}, {refusal, 3}} {
		v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskStart}}
		TaskDone{Fault: &Fault{Text: step.problem}}.fold(time.Unix(1e6, 0), &v)
		if v.Local.StartFailures != step.want {
			t.Errorf("after start %d, the count is %d, want %d", n+1, v.Local.StartFailures, step.want)
		}
	}
}
