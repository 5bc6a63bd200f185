package ha

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// The next leader reads in the member key why the last one stopped leading.
func TestReleasePublishesCause(t *testing.T) {
	now := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name, want string
		change     func(*state.View)
	}{
		{"the rule's own sentence", "nobody guards it", func(*state.View) {}},
		{"what has begun the hand-over", "a switchover was requested", func(v *state.View) {
			v.Handover = &Handover{Why: WhySwitchover}
		}},
		{"what the server suffers from", "the disk is full", func(v *state.View) {
			v.Handover = &Handover{Why: WhySwitchover, Ailment: "the disk is full"}
		}},
		{"the agent ends", "its agent was stopped", func(v *state.View) { v.Shutdown = now }},
		{"why the server does not start", "nobody guards it: no such setting", func(v *state.View) {
			v.Local.StartProblem = "no such setting"
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := NewMachine(Self{Name: "a"}, DefaultSettings(), nil, nil)
			m.view.Lease.State, m.last.Reason.Text = LeaseHeld, "nobody guards it"
			c.change(&m.view)
			r, ok := m.beginAction(now, rules.Release(&m.view, dcs.StateStopped))
			if !ok {
				t.Fatal("the release was not begun")
			}
			if got := r.Action.(ReleaseKey).Request.Member.TanistCause; got != c.want {
				t.Errorf("it tells %q, want %q", got, c.want)
			}
		})
	}
}

// If its key expires in a later term, a member must not be taken for one that has stepped down.
func TestPromotionForgetsTheLastRelease(t *testing.T) {
	now := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	m := NewMachine(Self{Name: "a"}, DefaultSettings(), nil, nil)
	m.view.Lease.State, m.view.Shutdown = LeaseHeld, now
	if _, ok := m.beginAction(now, rules.Release(&m.view, dcs.StateStopped)); !ok || m.view.GaveUp == "" {
		t.Fatal("the release was not recorded")
	}
	m.beginAction(now, RunTask{Task: postgres.Task{Kind: postgres.TaskPromote}})
	if v := &m.view; v.GaveUp != "" || v.Internal.GaveUpKind != "" {
		t.Errorf("it still has the cause %q, of the kind %q", v.GaveUp, v.Internal.GaveUpKind)
	}
}

func TestWhyVacant(t *testing.T) {
	now := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	last := dcs.Member{Name: "b"}
	for _, c := range []struct {
		want   string
		silent bool
		change func(*state.View)
	}{
		{"b let its leader key expire", true, func(*state.View) {}},
		{"b released the leader key: x", false, func(v *state.View) {
			m := last
			m.Data.TanistCause = "x"
			v.Vacancy.Last = &m
		}},
		{"b released the leader key: its agent was stopped", false, func(v *state.View) {
			v.Store.Cluster.Left = []dcs.Departure{{Name: "b"}}
		}},
		{"DCS was not accessible for 20s, and the leader key of b has expired", false, func(v *state.View) {
			v.Store.Outage = Outage{From: now.Add(-20 * time.Second), To: now}
		}},
		{"b let its leader key expire", true, func(v *state.View) {
			v.Store.Outage = Outage{From: now.Add(-20 * time.Minute), To: now.Add(-19 * time.Minute)}
		}},
		{"b let its leader key expire", true, func(v *state.View) {
			v.Store.Outage = Outage{From: now.Add(-30 * time.Second), To: now.Add(-10 * time.Second)}
		}},
		{"b let its leader key expire", true, func(v *state.View) {
			v.Store.Outage = Outage{From: now.Add(-time.Second), To: now}
		}},
	} {
		v := state.View{Self: Self{Name: "a"}, Settings: DefaultSettings()}
		v.Vacancy = Vacancy{LastName: "b", Last: &last, Since: now}
		v.Store.Cluster.Initialize = &dcs.Initialize{SystemID: "7412345678901234567"}
		c.change(&v)
		if got, silent := rules.WhyVacant(now, &v); got != c.want || silent != c.silent {
			t.Errorf("%q, silent: %v; want %q", got, silent, c.want)
		}
	}
}

// An outage of our own is not why a leader that was elected meanwhile loses its key.
func TestOutageBeforeTheLastLeader(t *testing.T) {
	now := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC)
	v := state.View{Self: Self{Name: "a"}, Settings: DefaultSettings()}
	v.Store = StoreView{Known: true, FailedAt: now.Add(-time.Minute)}
	leader := &dcs.Leader{Name: "b", Meta: dcs.Meta{Created: 7, Session: "s"}}
	v = state.Fold(now, v, Loaded{Cluster: dcs.Cluster{Leader: leader}})
	v = state.Fold(now.Add(time.Second), v, Loaded{})
	if rules.VacantAfterStoreOutage(&v) {
		t.Errorf("the outage %v is taken for the cause", v.Store.Outage)
	}
}
