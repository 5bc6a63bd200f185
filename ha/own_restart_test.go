package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// lacksSlot is a standby that has no copy of the leader's new logical slot.
const lacksSlot = `me c
	settings slots logical cdc
	local standby lsn 0/100 streaming
	upstream b
	leader b
	member b primary running
	slot cdc gone leader 0/90
`

func situationOf(t *testing.T, text string) *hatest.Situation {
	t.Helper()
	s, err := hatest.ParseSituation(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The other standbys take their turns by what this one publishes.
func TestRestartForSlotsIsPublished(t *testing.T) {
	for lines, want := range map[string]string{
		"":                             dcs.RestartDue,
		"order restart of-this-server": dcs.RestartBegun,
		"task stop fast why slots":     dcs.RestartBegun,
		"settings paused-member c":     "",
	} {
		s := situationOf(t, lacksSlot+"unpublished\n"+lines)
		v := ha.Fold(s.Now, s.View, ha.Tick{})
		d := ha.Decide(s.Now, &v)
		if len(d.Do) == 0 {
			t.Fatalf("with %q nothing is published: %s", lines, d.Reason.Text)
		}
		if p, ok := d.Do[0].(ha.Publish); !ok || p.Member.TanistRestart != want {
			t.Errorf("with %q the action is %+v, want the restart %q", lines, d.Do[0], want)
		}
	}
}

// However long the standby before it takes to prepare its restart, this one does not give up.
func TestRestartTurnOutlastsACheckpoint(t *testing.T) {
	s := situationOf(t, lacksSlot+"member a replica running streaming restart begun")
	v := ha.Fold(s.Now.Add(-time.Hour), s.View, ha.Tick{})
	v = ha.Fold(s.Now, v, ha.Tick{})
	v.Store.Member.TanistRestart = dcs.RestartDue
	if d := ha.Decide(s.Now, &v); d.Reason.Rule != "follow.slots" || len(d.Do) > 0 {
		t.Errorf("after an hour: %s", hatest.FormatDecision(s.Now, d))
	}
}

// TestWhichStartsSkipTheArchive starts a standby that was stopped for each of these reasons.
func TestWhichStartsSkipTheArchive(t *testing.T) {
	const stopped = `me c
		local down control shut-down-in-recovery signal lsn 0/100
		leader b
		member b primary running
		rejoin lineage tl 1 lsn 0/200
	`
	for _, tt := range []struct {
		lines         string
		copies, skips bool
	}{
		{"last stop why slots", true, true},
		{"last stop why settings", false, true},
		{"last stop why upgrade", false, true},
		{"last stop why restart\norder restart", true, true},
		{"last stop why restart\norder restart", false, false},
		{"last stop why rejoin", false, false},
		{"last stop why slots at -5s\nlast start at -2s failed it could not", true, false},
		{"last stop why slots\ntags nostream", true, false},
	} {
		s := situationOf(t, stopped+tt.lines)
		if tt.copies {
			s.View.Configured.Copied.At = s.Now.Add(-500 * time.Millisecond)
		}
		d := ha.Decide(s.Now, &s.View)
		if d.Reason.Rule != "follow.start" || len(d.Do) != 1 || d.Do[0].(ha.RunTask).Task.WithoutArchive != tt.skips {
			t.Errorf("%+v: %s: %+v", tt, d.Reason.Text, d.Do)
		}
	}
}
