package ha_test

import (
	"slices"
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

// The old pod may ask to be accepted after its replacement has acquired the key under their name.
func TestFailsafeRefusesReplacedPod(t *testing.T) {
	const situation = `me b
local standby lsn 0/90 streaming
leader a
member a primary running
failsafe on key a,b
command failsafe a`
	for asking, refused := range map[string]bool{"new": false, "old": true, "": false} {
		s, err := hatest.ParseSituation(situation)
		if err != nil {
			t.Fatal(err)
		}
		for i := range s.View.Store.Cluster.Members {
			s.View.Store.Cluster.Members[i].Data.TanistPod = "new"
		}
		s.View.Commands[0].Command = ha.Failsafe{Ask: ha.FailsafeAsk{Name: "a", Pod: asking}}
		d := ha.Decide(s.Now, &s.View)
		i := slices.IndexFunc(d.Do, func(a ha.Action) bool { _, ok := a.(ha.Reply); return ok })
		if i < 0 || (d.Do[i].(ha.Reply).Refused != "") != refused {
			t.Errorf("pod %q asks: %+v, want refused %v", asking, d.Do, refused)
		}
	}
}
