package takeover

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

func TestLastLeader(t *testing.T) {
	// a was promoted to timeline 4. In maintenance mode, which records no events, an operator then
	// promoted b, which was still on timeline 2.
	eventOfA := []dcs.Event{{Leader: "a", Timeline: 4}}
	lineOfA, lineOfB := dcs.History{{Timeline: 3, Leader: "a"}}, dcs.History{{Timeline: 2, Leader: "b"}}
	statusOfA, statusOfB := dcs.Status{Leader: "a", Timeline: 4}, dcs.Status{Leader: "b", Timeline: 5}
	four, five := dcs.Reserved{Timeline: 4}, dcs.Reserved{Timeline: 5}
	afterReservation := func(history dcs.History, status dcs.Status) dcs.Cluster {
		return dcs.Cluster{Events: eventOfA, History: history, Status: status, Reserved: five}
	}
	for _, c := range []struct {
		name, want string
		keys       dcs.Cluster
	}{
		{"b has written both keys", "b", afterReservation(lineOfB, statusOfB)},
		{"b has written /history", "b", afterReservation(lineOfB, statusOfA)},
		{"b has written /status", "b", afterReservation(lineOfA, statusOfB)},
		{"b was not promoted", "a", afterReservation(lineOfA, statusOfA)},
		{"b was promoted by hand to the same timeline as a", "b", dcs.Cluster{
			Events: eventOfA, History: lineOfA, Status: dcs.Status{Leader: "b", Timeline: 4}, Reserved: four,
		}},
		{"the successor of a has given the key back", "a", dcs.Cluster{
			History: lineOfB, Status: dcs.Status{Leader: "a", Timeline: 4, UnusedReservation: 7},
			Reserved: dcs.Reserved{Timeline: 5, Version: 7},
		}},
		{"a leads a standby cluster", "a", dcs.Cluster{Events: eventOfA, History: lineOfB, Reserved: four}},
		{"a has no history", "a", dcs.Cluster{Events: eventOfA, Reserved: five}},
		{"Patroni has led since", "p", dcs.Cluster{
			Events: eventOfA, History: dcs.History{{Timeline: 4, Leader: "p"}}, Status: statusOfA, Reserved: four,
		}},
		{"nobody has led", "", dcs.Cluster{}},
	} {
		if got := LastLeader(c.keys); got != c.want {
			t.Errorf("%s: the last leader is %q, want %q", c.name, got, c.want)
		}
	}
}
