package ha_test

import (
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// A pod that was deleted by force may still run beside its replacement (safety 1.6 and 10).
func TestReplacedPod(t *testing.T) {
	const keyIsLeft = `me a started -1s
local standby lsn 0/100
upstream none
leader a session old
member a primary running session old
peer a silent`
	const oldPodLeadsByFailsafe = `me a
local standby lsn 0/90
vacant since -40s
failsafe on key a,b
member b replica running
peer b standby lsn 0/90 nofailover failsafe-active`
	for _, c := range []struct{ situation, writer, reader, rule string }{
		{keyIsLeft, "", "", "start.take-over"},
		{keyIsLeft, "one", "one", "start.take-over"},
		{keyIsLeft, "one", "two", "follow.own-key"},
		{keyIsLeft, "", "two", "follow.own-key"},
		{oldPodLeadsByFailsafe, "", "", "vacant.acquire"},
		{oldPodLeadsByFailsafe, "one", "two", "vacant.primary-alive"},
	} {
		s, err := hatest.ParseSituation(c.situation)
		if err != nil {
			t.Fatal(err)
		}
		cluster := &s.View.Store.Cluster
		cluster.Pod = c.reader
		for i := range cluster.Members {
			cluster.Members[i].Data.TanistPod = c.writer
		}
		if got := ha.Decide(s.Now, &s.View).Reason; string(got.Rule) != c.rule {
			t.Errorf("keys of pod %q, read by pod %q: %+v, want %s", c.writer, c.reader, got, c.rule)
		}
	}
}
