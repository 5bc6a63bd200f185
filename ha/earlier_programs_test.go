package ha_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// releasedDriver steps a Machine, and knows only the requests of 0.3.0.
type releasedDriver struct {
	t       *testing.T
	machine *ha.Machine
	now     time.Time
	task    uint64 // the last that was requested
}

func newReleasedDriver(t *testing.T, situation string) *releasedDriver {
	s, err := hatest.ParseSituation(situation)
	if err != nil {
		t.Fatal(err)
	}
	m := ha.NewMachine(s.View.Self, s.View.Settings, nil, nil)
	*m.View() = s.View
	return &releasedDriver{t: t, machine: m, now: s.Now}
}

// expect steps with e, answers observations and polls, and checks what is to be done on the server.
func (d *releasedDriver) expect(e ha.Event, want ...string) {
	d.t.Helper()
	var got []string
	for events := []ha.Event{e}; len(events) > 0; events = events[1:] {
		d.now = d.now.Add(time.Millisecond)
		requests, _ := d.machine.Step(d.now, events[0])
		for _, r := range requests {
			switch v := d.machine.View(); a := r.Action.(type) {
			case ha.Observe:
				events = append(events, ha.Observed{ID: r.ID, Sent: r.Sent, Observation: v.Local.Obs})
			case ha.PollPeer:
				events = append(events, ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: v.Peers[a.Member.Name].Answer})
			case ha.RunTask:
				d.task, got = r.ID, append(got, a.Name())
			case ha.CancelTask:
				got = append(got, fmt.Sprint("cancel ", a.Task == d.task))
			case ha.RunCheckpoint:
				d.t.Fatal("a driver of 0.3.0 does not know RunCheckpoint")
			}
		}
	}
	if !slices.Equal(got, want) {
		d.t.Fatalf("after %T: %v, want %v (%s)", e, got, want, d.machine.Decision().Reason.Text)
	}
}

func TestDriverOfAnEarlierRelease(t *testing.T) {
	const leader = "me a\nlocal primary\nlease held\nfence armed\n"
	for name, request := range map[string]string{
		"restart":    "order restart of-this-server",
		"switchover": "member b replica running\npeer b standby lsn 0/100\nfailover leader a candidate b",
	} {
		t.Run(name, func(t *testing.T) {
			d := newReleasedDriver(t, leader+request)
			d.expect(ha.Tick{}, "checkpoint")
			d.expect(ha.TaskDone{ID: d.task}, "stop")
		})
	}
	t.Run("one task at a time", func(t *testing.T) {
		d := newReleasedDriver(t, "me a\nlocal primary tl 2 control-tl 1\nlease held\nfence armed")
		d.expect(ha.Tick{}, "checkpoint")
		d.expect(ha.ShutdownAsked{}, "cancel true")
		d.expect(ha.TaskDone{ID: d.task, Fault: &ha.Fault{Text: "cancelled"}}, "stop")
		if running := d.machine.View().Task; running == nil || running.ID != d.task {
			t.Errorf("the view has the task %+v, and the driver runs %d", running, d.task)
		}
	})
	t.Run("a task is cancelled while it waits", func(t *testing.T) {
		d := newReleasedDriver(t, "me a\nlocal primary tl 2 control-tl 1\nlease held\nfence armed")
		d.expect(ha.Tick{}, "checkpoint")
		d.expect(ha.ShutdownAsked{}, "cancel true")
		d.now = d.machine.View().Lease.Auth.Sent.Add(27 * time.Second) // the authority ends
		d.expect(ha.Tick{})
		d.expect(ha.TaskDone{ID: d.task}, "stop", "cancel true")
	})
}

// A port Postgres that names no revision gets the tasks and the limits of 0.3.0.
func TestPostgresOfAnEarlierRelease(t *testing.T) {
	later := []postgres.TaskKind{postgres.TaskMark, postgres.TaskCheckName}
	limited := 0
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		v := &s.View
		v.Local.Obs.Revision, v.Settings.PrimaryStopTimeout = 0, 10*time.Second
		for _, a := range ha.Decide(s.Now, v).Do {
			switch run, _ := a.(ha.RunTask); {
			case slices.Contains(later, run.Task.Kind):
				t.Errorf("%s: it gets the task %s", d.Pos, run.Task.Kind)
			case run.Task.Stop != postgres.StopFast || run.Why == ha.WhyDemote || run.Ailment != "":
			case v.Settings.Sync.On() && v.Lease.State == ha.LeaseHeld:
				if limited++; !run.Task.By.Equal(s.Now.Add(15 * time.Second)) {
					t.Errorf("%s: the stop has until %v", d.Pos, run.Task.By)
				}
			}
		}
		return d.Expected
	})
	if limited == 0 {
		t.Error("no situation stops a synchronous primary")
	}
}
