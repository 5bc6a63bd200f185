package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

const refusal = "requested timeline 2 is not a child of this server's history"

// A diverged server that finds the leader's history file in the archive cannot start, and the agent
// stops trying. That verdict must not outlive the data that it was about.
func TestFailedStartsEndWithTheirData(t *testing.T) {
	finish := func(v View, kind postgres.TaskKind, fault *Fault) View {
		v.Task = &TaskView{Task: postgres.Task{Kind: kind}}
		TaskDone{Fault: fault}.fold(time.Unix(1e6, 0), &v)
		return v
	}
	refused := finish(View{Settings: settings.DefaultSettings()}, postgres.TaskStart, &Fault{Text: refusal})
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
	now := time.Unix(1e6, 0)
	for name, fail := range map[string]func(v *View, problem string){
		"a standby's start": func(v *View, problem string) { failStart(now, v, problem) },
		"a leader's start": func(v *View, problem string) {
			v.Lease.State = LeaseHeld
			failStart(now, v, problem)
		},
		"an exit after the start": func(v *View, problem string) {
			v.Local.Started = now
			foldRepeatedExit(now, v, problem)
		},
	} {
		v := View{Settings: settings.DefaultSettings()}
		for n, step := range []struct {
			problem string
			want    int
		}{{"out of memory", 0}, {"out of memory", 0}, {refusal, 1}, {"out of memory", 0}, {refusal, 1}, {refusal, 2}} {
			fail(&v, step.problem)
			if l := v.Local; l.Internal.Refusals != step.want || l.StartFailures != n+1 {
				t.Errorf("%s: after %d failures, %d are counted, and %d refusals instead of %d",
					name, n+1, l.StartFailures, l.Internal.Refusals, step.want)
			}
		}
	}
}

// Without a leader, the standby may admit no client, so that no query shows that it runs.
func TestAStartThatSucceedsEndsTheRefusals(t *testing.T) {
	now, v := time.Unix(1e6, 0), View{Settings: settings.DefaultSettings()}
	failStart(now, &v, refusal)
	v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskStart}}
	TaskDone{}.fold(now, &v)
	ClassifyView(&v)
	if failStart(now, &v, refusal); v.Local.Internal.Refusals != 1 {
		t.Errorf("%d refusals in a row are counted, want 1", v.Local.Internal.Refusals)
	}
}

func failStart(now time.Time, v *View, problem string) {
	v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskStart}}
	TaskDone{Fault: &Fault{Text: problem}}.fold(now, v)
}
