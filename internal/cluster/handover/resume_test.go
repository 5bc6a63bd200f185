package handover

import (
	"errors"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// After a switchover from a in maintenance mode, b has lost the DCS during its promotion, and then
// its agent. Its guard is disarmed, and only the reservation shows that it has led.
func TestResumeRefusesAfterAPromotionThatNoKeyNames(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*dcs.Cluster)
		refuses bool
	}{
		{"b has only reserved its timeline", func(*dcs.Cluster) {}, true},
		{"an earlier successor has given the key back", func(c *dcs.Cluster) { c.Status.UnusedReservation = 5 }, true},
		{"b has given the key back", func(c *dcs.Cluster) { c.Status.UnusedReservation = 7 }, false},
		{"a has the key again", func(c *dcs.Cluster) { c.Leader = &dcs.Leader{Name: "a"} }, false},
		{"a was stopped, and had no successor", func(c *dcs.Cluster) { c.Reserved.Timeline = 1 }, false},
		{"an event names a", func(c *dcs.Cluster) { c.Events[0].Timeline = 2 }, false},
	} {
		keys := dcs.Cluster{
			Members:  []dcs.Member{{Name: "a", Data: dcs.MemberData{Pause: true}}},
			Events:   []dcs.Event{{Leader: "a", Timeline: 1}},
			Status:   dcs.Status{Leader: "a", Timeline: 1},
			Reserved: dcs.Reserved{Timeline: 2, Version: 7},
		}
		c.change(&keys)
		last, err := CheckResume(keys, func(dcs.Member) bool { return true })
		switch {
		case c.refuses && (!errors.Is(err, errUnnamedLeader) || !strings.Contains(ResumeHint(err), "--force")):
			t.Errorf("%s: got %v, want a refusal with a way out", c.name, err)
		case !c.refuses && (err != nil || last.Name != "a"):
			t.Errorf("%s: got %q and %v, want a", c.name, last.Name, err)
		}
	}
}
