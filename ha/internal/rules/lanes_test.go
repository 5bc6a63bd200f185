package rules

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// failingClones is a member whose clones fail, each as soon as the one before allows it.
type failingClones struct {
	v      state.View
	now    time.Time
	source *postgres.Upstream // nil for a backup
}

func newFailingClones(source *postgres.Upstream) *failingClones {
	return &failingClones{state.View{Settings: settings.DefaultSettings()}, time.Unix(1, 0), source}
}

func (c *failingClones) action() state.RunTask {
	return state.RunTask{Task: postgres.Task{Kind: postgres.TaskClone, Upstream: c.source}, Why: state.WhyRejoin}
}

func (c *failingClones) pause() time.Duration {
	return max(taskBackoff(&c.v, c.action()).until.Sub(c.now), 0)
}

// fail returns the pause after each of n clones, in seconds.
func (c *failingClones) fail(n int, after time.Duration) (pauses []int) {
	for range n {
		c.now = c.now.Add(c.pause())
		c.v.Task = &state.TaskView{Task: c.action().Task, Since: c.now}
		c.now = c.now.Add(after)
		c.v.Apply(c.now, state.TaskDone{Fault: &state.Fault{Text: "no space left"}})
		pauses = append(pauses, int(c.pause().Seconds()))
	}
	return pauses
}

func TestPauseAfterFailedClones(t *testing.T) {
	for _, source := range []*postgres.Upstream{nil, {Name: "b"}} {
		for took, want := range map[time.Duration][]int{
			100 * time.Millisecond: {10, 10, 10},
			2 * time.Second:        {10, 20, 40, 60, 60},
			time.Hour:              {10, 20, 40, 80, 160, 320, 640, 1280, 2560, 3600, 3600},
		} {
			c := newFailingClones(source)
			if got := c.fail(len(want), took); !slices.Equal(got, want) {
				t.Errorf("clones of %v that fail after %v pause for %v s, want %v", source, took, got, want)
			}
		}
	}
}

// A task on a stopped server begins when the port was given the newest settings, even if that
// failed. New settings do not wait for the backoff of older ones.
func TestTaskAwaitsSettings(t *testing.T) {
	now, v := time.Unix(100, 0), &state.View{Settings: settings.DefaultSettings()}
	want := func(blocked bool, when string, a state.Action) {
		t.Helper()
		if why, _ := whyBlocked(now, v, []state.Action{a}); (why != "") != blocked {
			t.Errorf("%s: %+v is blocked by %q", when, a, why)
		}
	}
	task := func(k postgres.TaskKind) state.Action { return state.RunTask{Task: postgres.Task{Kind: k}} }
	tasks := func(blocked bool, when string) {
		t.Helper()
		for _, k := range []postgres.TaskKind{
			postgres.TaskClone, postgres.TaskStart, postgres.TaskRewind, postgres.TaskWipe, postgres.TaskBootstrap,
		} {
			want(blocked, when, task(k))
		}
		want(false, when, task(postgres.TaskStop))
	}
	v.Apply(now, state.SettingsChanged{Settings: v.Settings})
	tasks(true, "new settings")
	v.Apply(now, state.Begun{ID: 1, Action: state.Configure{}})
	tasks(true, "on their way")
	v.Apply(now, state.Configured{ID: 1, Fault: &state.Fault{Text: "no space left"}})
	now = now.Add(time.Second)
	tasks(false, "after a failure")
	want(true, "after a failure", state.Configure{})

	v.Apply(now, state.SettingsChanged{Settings: v.Settings})
	want(false, "newer settings", state.Configure{})
	v.Local.Known, v.Local.Obs.Postmaster = true, &postgres.Postmaster{}
	want(false, "the server runs", task(postgres.TaskPromote))
}

func TestWhatEndsThePauseOfClones(t *testing.T) {
	reinit := state.SetOrder{Order: &state.Order{What: state.OrderReinitialize}}
	for name, change := range map[string]func(*failingClones){
		"another source": func(c *failingClones) { c.source = &postgres.Upstream{Name: "c"} },
		"new settings":   func(c *failingClones) { c.v.Apply(c.now, state.SettingsChanged{Settings: c.v.Settings}) },
		"reinit":         func(c *failingClones) { c.v.Apply(c.now, state.Begun{Action: reinit}) },
	} {
		c := newFailingClones(&postgres.Upstream{Name: "b"})
		c.fail(5, time.Hour)
		if change(c); c.pause() > c.v.Settings.LoopWait {
			t.Errorf("after %s the pause is still %v", name, c.pause())
		}
	}
}
