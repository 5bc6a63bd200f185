package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// A server that is down when maintenance mode begins is still started, unless its member is paused.
func TestPauseStartsNoPausedMember(t *testing.T) {
	for paused, starts := range map[string]bool{"a": false, "b": true} {
		v := &View{}
		v.Self.Name, v.Settings.Paused, v.Settings.PausedMembers = "a", true, []string{paused}
		v.Local.Known, v.Local.Obs.DataDir = true, postgres.DataDirReady
		v.Store.Known, v.Pause.Read = true, time.Unix(1, 0)
		foldPause(time.Unix(1, 0), v)
		if (v.Order != nil) != starts {
			t.Errorf("%s is paused, and a has the order %+v", paused, v.Order)
		}
	}
}

// The member that led in a pause may get a successor at any time, so a loss of the store counts
// whatever has become of that member, and also if it is unknown.
func TestLostPauseCountsWhoeverLed(t *testing.T) {
	for _, tc := range []struct {
		last Vacancy
		want string
	}{
		{Vacancy{LastName: "b"}, "b"}, {Vacancy{LastName: "b", Ended: true}, "b"}, {Vacancy{LastName: "a"}, "a"},
		{Vacancy{LastName: "b", Unseen: true}, ""}, {Vacancy{}, ""},
	} {
		v := &View{Vacancy: tc.last}
		v.Self.Name, v.Pause.Read = "a", time.Unix(1, 0)
		if got, isPaused := lastPausedLeader(v); got != tc.want || !isPaused {
			t.Errorf("after %+v, the leader is %q, and the pause counts: %v", tc.last, got, isPaused)
		}
	}
}
