package ha_test

import (
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// A restartpoint keeps the checkpointer busy from the first change on.
func TestWhichListsWaitForTheCheckpointer(t *testing.T) {
	const placeholder = state.StandbyPlaceholder
	for name, c := range map[string]struct {
		before    string
		changes   []string
		restarts  bool
		isInForce bool
	}{
		"after the placeholder":       {placeholder, []string{"a"}, false, true},
		"after no list":               {"", []string{"a"}, false, false},
		"after another list":          {placeholder, []string{"c", "a"}, false, false},
		"after an unread placeholder": {placeholder, []string{"", placeholder, "a"}, false, false},
		"in another postmaster":       {placeholder, []string{"a"}, true, false},
	} {
		s := situation(t, "me b\nsettings sync on strict\nlocal standby\nsender names "+c.before, nil)
		observe := func() {
			for range 2 {
				state.FoldSyncObserved(s.Now, (*state.View)(&s.View))
			}
		}
		observe()
		if s.View.Local.Obs.SQL.SyncSettled = false; c.restarts {
			s.View.Local.Obs.Postmaster.PID++
		}
		for _, value := range c.changes {
			s.View = ha.Fold(s.Now, s.View, ha.Begun{Sent: s.Now, Action: ha.SetSyncNames{Managed: true, Value: value}})
			s.View.Configured.Done, s.View.Local.Obs.SQL.SynchronousStandbyNames = s.View.Configured.Version, value
			observe()
		}
		if s.View.Sync.InForce != c.isInForce {
			t.Errorf("%s: in force: %t", name, s.View.Sync.InForce)
		}
	}
}
