package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func observeUnopened(v *View, now time.Time, end postgres.LSN) {
	Observed{Sent: now, Observation: postgres.Observation{
		Postmaster: &postgres.Postmaster{PID: 7}, Standby: true, Accepting: postgres.AcceptingStarting,
		Unopened: &postgres.SQLFacts{InRecovery: true, Timeline: 1, Replayed: end},
	}}.fold(now, v)
}

// WAL that still arrives shows that the last primary lives (safety 3.3).
func TestUnopenedStandbySeesWALArrive(t *testing.T) {
	var v View
	start := time.Unix(1e6, 0)
	v.Vacancy.Since = start
	observeUnopened(&v, start.Add(time.Second), 100)
	observeUnopened(&v, start.Add(2*time.Second), 200)
	if v.Vacancy.Moved.IsZero() {
		t.Error("the new WAL was not noticed")
	}
}

func TestUnopenedMemberOfAStandbyClusterGoesLast(t *testing.T) {
	var v View
	start := time.Unix(1e6, 0)
	v.Vacancy.Since, v.Settings.StandbyCluster, v.Settings.TTL = start, true, 30*time.Second
	for _, after := range []time.Duration{59 * time.Second, 61 * time.Second} {
		observeUnopened(&v, start.Add(after), 100)
		if races := v.Local.Obs.SQL != nil; races != (after > time.Minute) {
			t.Errorf("after %v it has a position: %v", after, races)
		}
	}
}

func TestUnopenedStandbyAtASwitch(t *testing.T) {
	var v View
	now := time.Unix(1000, 0)
	v.Local.Obs.Unopened = &postgres.SQLFacts{InRecovery: true, ReplayAtSwitch: true}
	if foldStalled(now, &v, nil); !v.Local.Internal.AtSwitch.Equal(now) {
		t.Errorf("it is at the switch since %s", v.Local.Internal.AtSwitch)
	}
}
