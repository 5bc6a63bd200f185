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
