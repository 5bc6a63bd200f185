package ha_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// The stop of demote-cluster waits for the other cluster, also after the last checkpoint.
func TestDemotionWaitsForOutsideReceivers(t *testing.T) {
	const situation = "me a\nsettings standby-cluster\nlocal primary\nreserved 20\nlease held\nfence armed\n" +
		"member b replica running\nsender b\ncheckpoint before-stop ended -0.2s\n"
	rules, err := ha.StandardRules().Replace("pulse.publish", removedRule)
	if err != nil {
		t.Fatal(err)
	}
	for senders, waits := range map[string]bool{"": false, "sender far": true} {
		s := parseSituation(t, situation+senders)
		d := ha.Decide(s.Now, &s.View)
		stop, ok := d.Do[0].(ha.RunTask)
		if !ok || slices.Contains(stop.Task.Receivers, "far") != waits {
			t.Fatalf("%q: %+v", senders, d.Do)
		}
		before := s.Now.Add(-20 * time.Second)
		v := ha.Fold(before, s.View, ha.Begun{ID: 9, Action: stop})
		v = ha.Fold(before, v, ha.TaskPhase{ID: 9, Phase: postgres.Phase{Name: postgres.PhaseShutDown}})
		v.Local.Stale, v.Fence = false, ha.FenceView{}
		if d := rules.Decide(s.Now, &v); d.Reason.Rule != "task.running" || (len(d.Do) == 0) != waits {
			t.Errorf("%q, 20 s after the checkpoint: %+v", senders, d.Reason)
		}
	}
}
