package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

const idleLeader = "me a\nlocal primary lsn 0/100\nlease held\nfence armed\n" +
	"member b replica running\npeer b standby asked -0.1s"

// A rule that asks for the same action again and again gets it once: then the node waits for its
// end. What takes no time is done once.
func TestRepeatedActionBeginsOnce(t *testing.T) {
	b := dcs.Member{Name: "b"}
	for _, a := range []ha.Action{
		ha.LoadCluster{}, ha.KeepSession{}, ha.AcquireKey{}, ha.RenewKey{}, ha.ReleaseKey{}, ha.Publish{},
		ha.ClaimInitialize{}, ha.WriteInitialize{}, ha.DropInitialize{},
		ha.WriteConfig{}, ha.ClearFailover{}, ha.WriteHistory{}, ha.ExpireKey{},
		ha.RunTask{}, ha.CancelTask{Task: 7}, ha.GiveUpRequest{Request: 9},
		ha.KillServer{}, ha.Observe{}, ha.Configure{}, ha.EnsureSlots{},
		ha.PollPeer{Member: b}, ha.AwaitPeer{Member: b}, ha.AskFailsafe{},
		ha.ArmFence{}, ha.DisarmFence{}, ha.CheckWatchdog{}, ha.ArmWatchdog{}, ha.DisarmWatchdog{},
		ha.EndHandover{}, ha.ForgetClaim{}, ha.Reply{Command: 3},
	} {
		t.Run(a.Name(), func(t *testing.T) {
			s := situation(t, idleLeader, nil)
			again := func(time.Time, *ha.View) ha.Verdict { return ha.Act("again", a) }
			// This rule comes first. The later ones must still be evaluated.
			rules, err := ha.StandardRules().Replace("authority.overdue", again)
			if err != nil {
				t.Fatal(err)
			}
			if rules, err = rules.Replace("start.unobserved", again); err != nil {
				t.Fatal(err)
			}
			m := ha.NewMachine(s.View.Self, s.View.Settings, nil, rules)
			*m.View() = s.View
			m.Step(s.Now, ha.Tick{})
			d := m.Decision()
			waits := d.Reason.Rule == "start.unobserved" && strings.HasPrefix(d.Reason.Text, "again; waiting, as ")
			if m.Overruns() != 0 || !waits {
				t.Errorf("%d overruns, at rest by %s: %s", m.Overruns(), d.Reason.Rule, d.Reason.Text)
			}
		})
	}
}

// An action that fails at once is not retried at the same moment, whatever its rule requests and
// whatever the fault. Observations and polls are exempt: only the rules know how old they may be.
func TestFailedActionBacksOff(t *testing.T) {
	for _, a := range []ha.Action{
		ha.LoadCluster{}, ha.KeepSession{}, ha.AcquireKey{}, ha.RenewKey{}, ha.ReleaseKey{}, ha.Publish{},
		ha.ClaimInitialize{}, ha.WriteInitialize{}, ha.DropInitialize{},
		ha.WriteConfig{}, ha.ClearFailover{}, ha.WriteHistory{}, ha.ExpireKey{},
		ha.RunTask{}, ha.RunTask{Why: ha.WhyDemote}, ha.Configure{}, ha.EnsureSlots{},
		ha.ArmFence{}, ha.DisarmFence{}, ha.CheckWatchdog{}, ha.ArmWatchdog{}, ha.DisarmWatchdog{},
	} {
		for _, kind := range []ha.FaultKind{
			ha.FaultUnavailable, ha.FaultUnknown, ha.FaultConflict, ha.FaultSessionLost, ha.FaultOther,
		} {
			t.Run(a.Name()+" "+string(kind), func(t *testing.T) {
				s := situation(t, idleLeader, nil)
				again := func(time.Time, *ha.View) ha.Verdict { return ha.Act("again", a) }
				rules, err := ha.StandardRules().Replace("start.unobserved", again)
				if err != nil {
					t.Fatal(err)
				}
				m := ha.NewMachine(s.View.Self, s.View.Settings, nil, rules)
				*m.View() = s.View
				begun := 0
				open, next := m.Step(s.Now, ha.Tick{})
				for len(open) > 0 {
					r := open[0]
					if r.Action.Name() == a.Name() {
						if begun++; begun > 2 { // once for the standard rules
							t.Fatalf("begun %d times in one moment", begun)
						}
					}
					var more []ha.Request
					more, next = m.Step(s.Now, failureEvent(s, r, &ha.Fault{Kind: kind, Text: "no"}))
					open = append(open[1:], more...)
				}
				if begun == 0 || !next.After(s.Now) {
					t.Errorf("begun %d times, next look in %s", begun, next.Sub(s.Now))
				}
			})
		}
	}
}

// failureEvent is the event that ends r, with the fault f if it can have one.
func failureEvent(s *hatest.Situation, r ha.Request, f *ha.Fault) ha.Event {
	switch a := r.Action.(type) {
	case ha.LoadCluster:
		return ha.Loaded{ID: r.ID, Sent: r.Sent, Fault: f}
	case ha.KeepSession:
		return ha.SessionKept{ID: r.ID, Sent: r.Sent, Fault: f}
	case ha.AcquireKey:
		return ha.Acquired{ID: r.ID, Sent: r.Sent, Fault: f}
	case ha.RenewKey:
		return ha.Renewed{ID: r.ID, Sent: r.Sent, Fault: f}
	case ha.ReleaseKey:
		return ha.Released{ID: r.ID, Fault: f}
	case ha.ClaimInitialize:
		return ha.Claimed{ID: r.ID, Fault: f}
	case ha.RunTask:
		return ha.TaskDone{ID: r.ID, Fault: f}
	case ha.Observe:
		return ha.Observed{ID: r.ID, Sent: r.Sent, Observation: s.View.Local.Obs}
	case ha.Configure:
		return ha.Configured{ID: r.ID, Fault: f}
	case ha.EnsureSlots:
		return ha.SlotsEnsured{ID: r.ID, Fault: f}
	case ha.PollPeer:
		return ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: ha.PeerAnswer{Name: a.Member.Name}}
	case ha.ArmFence:
		return ha.FenceArmed{ID: r.ID, Order: a.Order, Fault: f}
	case ha.DisarmFence:
		return ha.FenceDisarmed{ID: r.ID, Fault: f}
	case ha.CheckWatchdog:
		return ha.WatchdogChecked{ID: r.ID, Fault: f}
	case ha.ArmWatchdog:
		return ha.WatchdogArmed{ID: r.ID, Order: a.Order, Fault: f}
	case ha.DisarmWatchdog:
		return ha.WatchdogDisarmed{ID: r.ID, Fault: f}
	}
	return ha.Wrote{ID: r.ID, What: r.Action.Name(), Fault: f}
}

// Slots that cannot be made, as all are in use, are tried again after a pause.
func TestSlotsThatCannotBeMade(t *testing.T) {
	s := situation(t, idleLeader, nil)
	m := ha.NewMachine(s.View.Self, s.View.Settings, nil, nil)
	*m.View() = s.View
	m.View().Settings.Postgres.UseSlots = true
	begun, _ := m.Step(s.Now, ha.Tick{})
	if len(begun) != 1 || begun[0].Action.Name() != "slots" {
		t.Fatalf("begun: %v", begun)
	}
	fault := &ha.Fault{Text: "all replication slots are in use"}
	again, next := m.Step(s.Now, ha.SlotsEnsured{ID: begun[0].ID, Fault: fault})
	if pause := next.Sub(s.Now); len(again) != 0 || pause <= 0 || pause > time.Second {
		t.Errorf("begun: %v, next look in %s", again, pause)
	}
}
