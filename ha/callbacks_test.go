package ha

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// callbackSteps are changes of a view, one second apart.
var callbackSteps = map[string]func(v *state.View){
	"standby": func(v *state.View) { setServerUp(v, true) },
	"primary": func(v *state.View) { setServerUp(v, false) },
	"silent":  func(v *state.View) { v.Local.Obs.SQL = nil; v.Local.Obs.SQLError = "timeout" },
	"closed":  func(v *state.View) { setServerUp(v, false); v.Local.Closed = true },
	"opened":  func(v *state.View) { v.Local.Closed = false },
	"stopping": func(v *state.View) {
		v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskStop}, Phase: postgres.PhaseSignalled}
	},
	"stopped": func(v *state.View) { finishTask(v, postgres.TaskStop, nil); setServerDown(v) },
	"stopped on request": func(v *state.View) {
		finishTask(v, postgres.TaskStop, nil)
		v.LastTask.Why = WhyRestart
		setServerDown(v)
	},
	"swept": func(v *state.View) {
		finishTask(v, postgres.TaskStop, nil)
		v.LastTask.Why = WhyCrash
		setServerDown(v)
		v.Local.Crashed = v.Local.At
	},
	"not stopped": func(v *state.View) { finishTask(v, postgres.TaskStop, &Fault{Text: "it does not stop"}) },
	"crashed":     func(v *state.View) { setServerDown(v); v.Local.Crashed = v.Local.At },
	"holds":       func(v *state.View) { v.Lease.State = LeaseHeld },
	"released":    func(v *state.View) { v.Lease.State = LeaseNone },
	"releasing":   func(v *state.View) { v.Lease.State, v.Lease.Giving = LeaseDoubt, true },
	"starting":    func(v *state.View) { v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskStart}} },
	"started":     func(v *state.View) { finishTask(v, postgres.TaskStart, nil) },
	"not started": func(v *state.View) {
		finishTask(v, postgres.TaskStart, &Fault{Text: "no"})
		v.Local.StartFailures++
	},
	"promoting":  func(v *state.View) { v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskPromote}} },
	"promoted":   func(v *state.View) { finishTask(v, postgres.TaskPromote, nil) }, // not observed yet
	"checkpoint": func(v *state.View) { v.Task = &TaskView{Task: postgres.Task{Kind: postgres.TaskCheckpoint}} },
	"rewound":    func(v *state.View) { finishTask(v, postgres.TaskRewind, nil); v.Local.WasPrimary = false },
	"again":      func(*state.View) {},
	"shutdown":   func(v *state.View) { v.Shutdown = v.Local.At },
	"reloaded":   func(v *state.View) { v.Configured.Reloads++ },
	"unseen":     func(v *state.View) { v.Local.Stale = true },
	"seen":       func(v *state.View) { v.Local.Stale = false },
}

func setServerUp(v *state.View, recovery bool) {
	v.Task = nil
	v.Local.WasPrimary, v.Local.StartFailures, v.Local.Crashed = !recovery, 0, time.Time{}
	v.Local.Obs.Postmaster = &postgres.Postmaster{PID: 1}
	v.Local.Obs.SQL, v.Local.Obs.Accepting = &postgres.SQLFacts{InRecovery: recovery}, postgres.AcceptingYes
}

func setServerDown(v *state.View) { v.Local.Obs.Postmaster, v.Local.Obs.SQL = nil, nil }

func finishTask(v *state.View, kind postgres.TaskKind, f *Fault) {
	v.Task = nil
	v.LastTask = &TaskResult{Task: postgres.Task{Kind: kind}, Fault: f, At: v.Local.At}
}

// The callbacks have Patroni's names and roles, and each is sent once. A step changes the view, and
// the expected notification follows its colon.
func TestCallbacks(t *testing.T) {
	for name, story := range map[string]string{
		"a standby starts":          "starting, started, standby: on_start replica, again",
		"the agent finds a standby": "standby: on_start replica, again, silent, standby",
		"the agent finds a primary": "primary: on_start primary, again, silent, primary",
		"a new cluster":             "closed, again, opened: on_start primary, again",
		"promotion": "standby: on_start replica, holds, promoting, promoted, " +
			"primary: on_role_change primary, checkpoint, again",
		"switchover": "holds, primary: on_start primary, stopping, stopped: on_stop primary, released, " +
			"again, starting, started, standby: on_role_change replica, again",
		"demoted and rewound": "holds, primary: on_start primary, stopping, stopped: on_stop primary, " +
			"released, rewound, starting, standby: on_role_change replica",
		"demoted, then leader again": "holds, primary: on_start primary, stopping, " +
			"stopped: on_stop primary, released, starting, standby: on_role_change replica, promoting, " +
			"primary: on_role_change primary",
		"a standby is restarted": "standby: on_start replica, stopping, stopped: on_stop replica, starting, " +
			"standby: on_start replica",
		"a primary is restarted": "holds, primary: on_start primary, stopping, stopped: on_stop primary, " +
			"starting, primary: on_start primary",
		"an operator's restart": "standby: on_start replica, stopping, stopped on request, starting, " +
			"standby: on_restart replica",
		"a stop that fails": "primary: on_start primary, stopping, not stopped, again",
		"a crash, restarted in place": "holds, primary: on_start primary, crashed, again, starting, " +
			"started, primary: on_start primary",
		"a standby crashes": "standby: on_start replica, crashed, starting, standby: on_start replica",
		"a crash after an earlier restart": "holds, primary: on_start primary, stopping, " +
			"stopped: on_stop primary, primary: on_start primary, crashed, primary: on_start primary",
		"a failed start": "holds, primary: on_start primary, crashed, starting, not started, again, " +
			"released: on_role_change demoted, again, starting, standby: on_role_change replica",
		"a failed start, unseen": "holds, primary: on_start primary, crashed, not started, unseen, " +
			"releasing: on_role_change demoted, seen, released",
		"a crash that is handed over": "holds, primary: on_start primary, crashed, " +
			"released: on_role_change demoted, again, starting, standby: on_role_change replica",
		"a crash with leftover processes": "holds, primary: on_start primary, stopping, swept: on_stop primary, " +
			"again, released: on_role_change demoted, again, starting, standby: on_role_change replica",
		"a crash, handed over before the next observation": "holds, primary: on_start primary, crashed, " +
			"unseen, releasing: on_role_change demoted, seen, released",
		"the agent ends": "holds, primary: on_start primary, shutdown, stopping, stopped: on_stop primary, " +
			"released, again",
		"a standby that never ran": "again, starting, not started, not started",
		"reloads": "primary: on_start primary, unseen, reloaded, seen: on_reload primary, again, " +
			"reloaded: on_reload primary",
		"reloaded before the agent looked": "reloaded, standby: on_start replica, again",
		"reloaded and promoted": "standby: on_start replica, promoting, reloaded, " +
			"primary: on_role_change primary, again: on_reload primary, again",
	} {
		t.Run(name, func(t *testing.T) {
			v := &state.View{Local: LocalView{Known: true, Obs: postgres.Observation{DataDir: postgres.DataDirReady}}}
			v.Settings.Postgres.Callbacks = map[string]string{"on_start": "c", "on_stop": "c", "on_role_change": "c"}
			var state callbackState
			for i, step := range strings.Split(story, ", ") {
				step, want, _ := strings.Cut(step, ": ")
				change := callbackSteps[step]
				if change == nil {
					t.Fatalf("no step is called %q", step)
				}
				v.Local.At = time.Unix(int64(i+1), 0)
				change(v)
				var notes []Notification
				notes, state = state.next(v)
				var got []string
				for _, n := range notes {
					got = append(got, n.Action+" "+string(n.Role))
				}
				if strings.Join(got, ", ") != want {
					t.Errorf("step %d, %s: %q, want %q", i, step, got, want)
				}
			}
		})
	}
}

// Hooks are notified even if no command is configured, so that an embedder learns of each change.
func TestCallbacksThatAreNotConfigured(t *testing.T) {
	v := &state.View{Local: LocalView{Known: true, Obs: postgres.Observation{DataDir: postgres.DataDirReady}}}
	setServerUp(v, false)
	notes, state := callbackState{}.next(v)
	if len(notes) != 1 || notes[0] != (Notification{Action: "on_start", Role: "primary"}) {
		t.Errorf("%+v", notes)
	}
	v.Settings.Postgres.Callbacks = map[string]string{"on_role_change": "changed", "on_stop": "stopped"}
	setServerDown(v)
	_, state = state.next(v)
	setServerUp(v, true)
	want := Notification{Action: "on_role_change", Role: "replica", Command: "changed"}
	if notes, _ = state.next(v); len(notes) != 1 || notes[0] != want {
		t.Errorf("%+v", notes)
	}
}
