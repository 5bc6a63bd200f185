package postgres

import "testing"

func TestLeaves(t *testing.T) {
	at := func(tl Timeline, h History) Standing { return Standing{Position: Position{Timeline: tl}, History: h} }
	one, two := Switch{Parent: 1, LSN: 100}, Switch{Parent: 2, LSN: 200}
	for name, c := range map[string]struct {
		local Standing
		up    Lineage
		want  LSN
		known bool
	}{
		"a former leader": {at(1, nil), Lineage{Timeline: 2, History: History{one}}, 100, true},
		"one that led after another": {
			at(2, History{one}), Lineage{Timeline: 3, History: History{one, two}}, 200, true,
		},
		"both took the same number": {
			at(2, History{{Parent: 1, LSN: 90}}), Lineage{Timeline: 2, History: History{one}}, 90, true,
		},
		"it went on where the other ends": {
			at(2, History{one}), Lineage{Timeline: 2, History: History{one}, LSN: 150}, 150, true,
		},
		"an older leader took over again": {
			at(3, History{one, two}), Lineage{Timeline: 2, History: History{one}}, 200, true,
		},
		"both were promoted at the same position": {
			at(2, History{one}), Lineage{Timeline: 3, History: History{one}}, 100, true,
		},
		"likewise, and the earlier one leads again": {
			at(3, History{one}), Lineage{Timeline: 2, History: History{one}}, 100, true,
		},
		"no ancestor, and no history is known": {at(2, nil), Lineage{Timeline: 3, History: History{one}}, 0, false},
	} {
		if got, known := Leaves(c.local, c.up); got != c.want || known != c.known {
			t.Errorf("%s: %s, %t, want %s, %t", name, got, known, c.want, c.known)
		}
	}
}
