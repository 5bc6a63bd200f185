package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestEmptyValueIsAPhysicalSlot(t *testing.T) {
	c := mustLoad(t, minimal)
	for _, value := range []string{`0`, `0.0`, `false`, `""`, `[]`, `{}`, `null`} {
		s := mustDynamic(t, c, `{"slots":{"a":`+value+`},"permanent_slots":`+value+`,"ignore_slots":`+value+`}`)
		if p := s.Slots.Permanent; len(p) != 1 || !p[0].Physical() || len(s.Slots.Ignore) > 0 || len(s.Notices) > 0 {
			t.Errorf("%s: %+v, notices %q", value, s.Slots, s.Notices)
		}
	}
}

func TestInvalidSlotIsLeftAlone(t *testing.T) {
	c := mustLoad(t, minimal)
	for slots, want := range map[string]string{
		`{"a":5}`:                  "the slot is left alone",
		`{"a":{"type":"logical"}}`: "the slot is left alone",
		`{"No Name":null}`:         "no slot is created",
		`["a"]`:                    "no slot is dropped",
	} {
		if n := mustDynamic(t, c, `{"slots":`+slots+`}`).Notices; len(n) != 1 || !strings.Contains(n[0], want) {
			t.Errorf("%s: %q", slots, n)
		}
	}
}

func TestSlotsThatUseUpTheLimit(t *testing.T) {
	for slots, want := range map[string]struct{ refused, warned bool }{
		"{w: 0, x: 0}":              {},
		"{w: 0, x: 0, y1: 0}":       {warned: true},
		"{w: 0, x: 0, y1: 0, z: 0}": {refused: true, warned: true},
	} {
		c := mustLoad(t, minimal+"bootstrap:\n  dcs:\n    slots: "+slots+
			"\n    postgresql: {parameters: {max_replication_slots: 4}}\n")
		mentionsSlots := func(what any) bool { return strings.Contains(fmt.Sprint(what), "max_replication_slots is 4") }
		if _, err := c.Validate(Checks{Slots: true}); mentionsSlots(err) != want.refused {
			t.Errorf("%s: validation says %v", slots, err)
		}
		if warnings, err := c.Validate(Checks{}); mentionsSlots(err) || mentionsSlots(warnings) != want.warned {
			t.Errorf("%s: an agent says %v, %v", slots, warnings, err)
		}
	}
}
