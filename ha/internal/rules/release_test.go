package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

func TestReleasePublishesTheEndOfTheWAL(t *testing.T) {
	at := func(l postgres.LSN) postgres.Position { return postgres.Position{Timeline: 1, LSN: l} }
	for name, tt := range map[string]struct {
		stop           state.Why
		stored         postgres.LSN
		published, end uint64
	}{
		"an immediate stop":        {state.WhyShutdown, 900, 100, 900},
		"a crash":                  {state.WhyCrash, 900, 100, 500},
		"all is published already": {state.WhyCrash, 900, 500, 0},
		"the disk has less":        {state.WhyShutdown, 300, 100, 0},
	} {
		var v state.View
		v.Store.Cluster.Status.Optime, v.Internal.Data.Had, v.Local.Obs.Stored = tt.published, at(500), at(tt.stored)
		v.Local.Obs.Control = &postgres.Control{State: postgres.ControlInProduction, Timeline: 1, Checkpoint: 50}
		v.Results = map[postgres.TaskKind]*state.TaskResult{
			postgres.TaskStop: {Why: tt.stop, Outcome: postgres.Outcome{Crash: &postgres.Crash{End: at(900)}}},
		}
		var got uint64
		if status := Release(&v, dcs.StateStopped).Request.Status; status != nil {
			got = status.Optime
		}
		if got != tt.end {
			t.Errorf("%s: the release publishes %d, want %d", name, got, tt.end)
		}
	}
}

//evidence:c7
func TestReleaseDoesNotPublishPadding(t *testing.T) {
	const data, checkpoint, size = 900, 16<<20 + 40, 120
	var v state.View
	v.Handover, v.Task = &state.Handover{Timeline: 1}, &state.TaskView{ID: 1}
	shutDown := postgres.Phase{Name: postgres.PhaseShutDown, LSN: checkpoint + size, Padding: checkpoint - data}
	v.Apply(time.Now(), state.TaskPhase{ID: 1, Phase: shutDown})
	if got := Release(&v, dcs.StateStopped).Request.Status.Optime; got != data+size {
		t.Errorf("before pg_control was observed, the release publishes %d, want %d", got, data+size)
	}
	v.Local.Obs.Control = &postgres.Control{
		State: postgres.ControlShutDown, Timeline: 1, Checkpoint: checkpoint, Padding: checkpoint - data,
	}
	if got := Release(&v, dcs.StateStopped).Request.Status.Optime; got != data {
		t.Errorf("the release publishes %d, want %d", got, data)
	}
}

// After SIGTERM to all processes, the server answers no query when the hand-over begins, and the
// key may be released before pg_control is read again.
func TestReleasePublishesTheLastKnownTimeline(t *testing.T) {
	var v state.View
	v.Handover, v.Internal.Data.Had = &state.Handover{End: 900}, postgres.Position{Timeline: 3, LSN: 500}
	if got := Release(&v, dcs.StateStopped).Request.Status; got.Timeline != 3 || got.Optime != 900 {
		t.Errorf("the release publishes %d on timeline %d, want 900 on timeline 3", got.Optime, got.Timeline)
	}
}
