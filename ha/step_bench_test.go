package ha_test

import (
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// BenchmarkStep is one event in calm times: the node folds it, asks its rules, and rests.
func BenchmarkStep(b *testing.B) {
	for name, situation := range map[string]string{
		"leader": "me a\nlocal primary lsn 0/100\nlease held\nfence armed\nmember b replica running\n" +
			"member c replica running",
		"standby": "me a\nlocal standby lsn 0/100 streaming\nleader b\nmember b primary running\n" +
			"member c replica running",
		"vacant": "me a\nlocal standby lsn 0/100\nvacant since -0.1s last b\nmember c replica running",
	} {
		b.Run(name, func(b *testing.B) {
			s, err := hatest.ParseSituation(situation)
			if err != nil {
				b.Fatal(err)
			}
			m := ha.NewMachine(s.View.Self, s.View.Settings, nil, nil)
			b.ReportAllocs()
			for range b.N {
				*m.View() = s.View
				m.Step(s.Now, ha.Tick{})
			}
		})
	}
}
