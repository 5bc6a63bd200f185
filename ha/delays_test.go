package ha

import (
	"testing"
	"time"
)

func TestMachineNoticesLateSteps(t *testing.T) {
	for _, late := range []time.Duration{0, time.Second} {
		m := NewMachine(Self{Name: "a"}, DefaultSettings(), nil, nil)
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		for range 4 {
			_, next := m.Step(now, Tick{})
			now = next.Add(late)
		}
		if extra := m.view.Internal.Delays.Allowance(now); (extra > 0) != (late > 0) {
			t.Errorf("steps that are %v late give requests %v more", late, extra)
		}
	}
}
