package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// A server that is healthy for a moment after a stop is not stopped again at once when the problem
// returns.
func TestStopForHealthProblemIsRemembered(t *testing.T) {
	now := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	problem := postgres.Ailment{Kind: postgres.DiskFull, Cause: "the disk is full"}
	v := View{Self: Self{Name: "a"}, Settings: settings.DefaultSettings()}
	v.Local.Obs.Ails = []postgres.Ailment{problem}
	foldDisablingProblem(now, &v)
	stop := RunTask{Task: postgres.Task{Kind: postgres.TaskStop}, Why: WhySwitchover, Ailment: problem.Cause}
	FoldTaskBegun(now, &v, stop)
	v.Local.Obs.Ails = nil
	foldDisablingProblem(now.Add(time.Second), &v)
	if !v.Local.Incapable.IsZero() || !v.Local.StoppedFor[problem.Kind].Equal(now) {
		t.Errorf("incapable since %v, stopped for it at %v, want never and %v",
			v.Local.Incapable, v.Local.StoppedFor, now)
	}
}

// A hand-over by an unhealthy server is separate from a switchover that is scheduled for later. The
// switchover keeps its request and its candidate.
func TestHealthProblemLeavesScheduledSwitchover(t *testing.T) {
	now := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name string
		at   time.Time
		want Handover
	}{
		{"scheduled for later", now.Add(time.Hour), Handover{Why: WhySwitchover, Ailment: "the disk is full"}},
		{"due", now, Handover{Why: WhySwitchover, Candidate: "b", Request: 7}},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := View{Self: Self{Name: "a"}, Settings: settings.DefaultSettings()}
			v.Lease.State = LeaseHeld
			v.Store.Cluster.Failover = &dcs.Failover{Leader: "a", Candidate: "b", ScheduledAt: &c.at, Version: 7}
			stop := postgres.Task{Kind: postgres.TaskStop}
			FoldTaskBegun(now, &v, RunTask{Task: stop, Why: WhySwitchover, Ailment: "the disk is full"})
			if *v.Handover != c.want {
				t.Errorf("the hand-over is %+v, want %+v", *v.Handover, c.want)
			}
		})
	}
}

func TestFailedBootstrapNamesTheTaskOnce(t *testing.T) {
	for _, text := range []string{"bootstrap: method restore: exit status 1", "method restore: exit status 1"} {
		v := View{Task: &TaskView{Task: postgres.Task{Kind: postgres.TaskBootstrap}}}
		TaskDone{Fault: &Fault{Kind: FaultOther, Text: text}}.fold(time.Unix(1e9, 0), &v)
		if want := "bootstrap: method restore: exit status 1"; v.Problem != want {
			t.Errorf("got %q, want %q", v.Problem, want)
		}
	}
}

// A former primary gets its crash recovery after a late mount, whenever the volume was first seen
// to be missing.
func TestRecoveryWithoutVolumeDoesNotCount(t *testing.T) {
	now := time.Unix(1e9, 0)
	v := View{Settings: settings.DefaultSettings()}
	fail := func() {
		v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskRecover}}
		TaskDone{Fault: &Fault{Kind: FaultOther, Text: "incomplete"}}.fold(now, &v)
	}
	if fail(); !v.Rejoin.Recovered {
		t.Error("a recovery that fails for another reason is repeated")
	}
	missing := postgres.Observation{Ails: []postgres.Ailment{{Kind: postgres.VolumeMissing}}}
	Observed{Sent: now, Observation: missing}.fold(now, &v)
	if v.Rejoin.Recovered {
		t.Error("the attempt counts, although a volume is missing")
	}
	if fail(); v.Rejoin.Recovered || v.Local.StartFailures != 1 {
		t.Errorf("the next attempt counts: %t; failed starts: %d", v.Rejoin.Recovered, v.Local.StartFailures)
	}
}
