package report

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// TestSlotWarning checks that retained WAL is reported before the disk is full, and before
// PostgreSQL invalidates a slot.
func TestSlotWarning(t *testing.T) {
	const gb = 1 << 30
	size := func(n int64) *int64 { return &n }
	for name, c := range map[string]struct {
		status string
		room   *int64 // free on the disk
		left   *int64 // until max_slot_wal_keep_size
		want   string
	}{
		"there is room": {"extended", size(21 * gb), nil, ""},
		"half of the room is used": {"extended", size(20 * gb), nil,
			"on a the replication slot cdc keeps more than 16 GB of WAL, " +
				"and less than 32 GB are free on its disk: the server stops"},
		"the disk is full":                     {"extended", size(0), nil, "less than 1 MB are free"},
		"little WAL, on a disk full of others": {"reserved", size(0), nil, ""},
		"nobody knows the room":                {"extended", nil, nil, ""},
		"the setting ends it before the disk":  {"extended", size(19 * gb), size(10 * gb), ""},
		"three quarters of the setting": {"unreserved", size(19 * gb), size(6 * gb),
			"it is invalidated after less than 8 GB more (max_slot_wal_keep_size)"},
		"the setting is beyond the disk": {"extended", size(9 * gb), size(30 * gb), "less than 16 GB are free"},
		"given up":                       {"lost", size(0), nil, ""},
	} {
		v := state.View{Self: state.Self{Name: "a"}}
		v.Local.Obs = postgres.Observation{
			LogRoom: c.room,
			SQL: &postgres.SQLFacts{Flush: 30 * gb, Slots: []postgres.Slot{
				{Name: "b", RestartLSN: 25 * gb, WALStatus: "extended"},
				{Name: "cdc", RestartLSN: 10 * gb, WALStatus: c.status, Left: c.left, Active: true},
			}},
		}
		if c.status == "reserved" || c.status == "lost" {
			v.Local.Obs.SQL.Slots = v.Local.Obs.SQL.Slots[1:]
		}
		if got := retainedWALWarning(&v); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// TestSlotsBudget checks that a large amount of retained WAL is shown, and that slots_budget warns
// before the disk is at risk.
func TestSlotsBudget(t *testing.T) {
	const gb = 1 << 30
	v := state.View{Self: state.Self{Name: "a"}}
	keeps := func(n postgres.LSN) {
		v.Local.Obs.SQL = &postgres.SQLFacts{Flush: 30 * gb, Slots: []postgres.Slot{
			{Name: "lost", RestartLSN: 1, WALStatus: "lost"}, {Name: "b", RestartLSN: 30 * gb},
			{Name: "cdc", RestartLSN: 30*gb - n, WALStatus: "reserved"}}}
	}
	keeps(gb - 1)
	if got := describeRetainedWAL(&v) + retainedWALWarning(&v); got != "" {
		t.Errorf("little WAL is reported: %s", got)
	}
	keeps(5 * gb)
	if got := describeRetainedWAL(&v); got != "more than 4 GB for cdc" {
		t.Errorf("%q", got)
	}
	for _, status := range []string{"reserved", "extended"} {
		v.Local.Obs.SQL.Slots[2].WALStatus = status
		if v.Settings.Slots.Budget = 5 * gb; retainedWALWarning(&v) != "" {
			t.Errorf("within the budget: %s", retainedWALWarning(&v))
		}
		v.Settings.Slots.Budget = 4 * gb
		got := retainedWALWarning(&v)
		if !strings.Contains(got, "cdc keeps more WAL than slots_budget allows (4096 MB)") {
			t.Errorf("over the budget: %q", got)
		}
	}
}
