//go:build linux

package soak

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
)

// recordOfANewAgent returns the lines of a flight record, and the rules that have fired for each.
// Only the agent's reads are answered, and they find nothing.
func recordOfANewAgent(t *testing.T) (lines [][]byte, chains [][]ha.RuleID) {
	t.Helper()
	m := ha.NewMachine(ha.Self{Name: "n1", Scope: soakScope}, ha.Settings{}, nil, nil)
	now, events := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), []ha.Event{}
	for i := range 30 {
		var start *ha.Checkpoint
		if now, events = now.Add(time.Second), append(events, ha.Tick{}); i%10 == 0 {
			start = m.Checkpoint()
		}
		began, _ := m.Step(now, events[0])
		line, err := flight.Encode(m.Entry(now, events[0], began, start))
		if err != nil {
			t.Fatal(err)
		}
		lines, chains, events = append(lines, line), append(chains, slices.Clone(m.Chain())), events[1:]
		for _, r := range began {
			switch r.Action.(type) {
			case ha.LoadCluster:
				events = append(events, ha.Loaded{ID: r.ID, Sent: now})
			case ha.Observe:
				events = append(events, ha.Observed{ID: r.ID, Sent: now})
			}
		}
	}
	return lines, chains
}

func TestFiredRulesAreThoseOfTheMachineAcrossARotation(t *testing.T) {
	lines, chains := recordOfANewAgent(t)
	path := filepath.Join(t.TempDir(), flightFile)
	var r flightReader
	write := func(name string, parts ...[]byte) {
		if err := os.WriteFile(name, slices.Concat(parts...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(from, to int) {
		want := map[ha.RuleID]bool{}
		for _, id := range slices.Concat(chains[from:to]...) {
			want[id] = true
		}
		got, differences, err := r.readFired(path)
		if !slices.Equal(got, slices.Sorted(maps.Keys(want))) || len(differences) > 0 || err != nil {
			t.Errorf("entries %d to %d: got %v, want %v: %v, %v", from, to, got, want, differences, err)
		}
	}
	expect(0, 0)
	write(path, slices.Concat(lines[:5]...), lines[5][:10])
	expect(0, 5)
	write(path, lines[:10]...)
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	write(path, lines[10:15]...)
	expect(5, 15)
	write(path, lines[10:]...)
	expect(15, len(lines))
	expect(0, 0)
}
