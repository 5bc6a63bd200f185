package handover

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// The new leader's event comes with the third read, if at all.
func TestFinalOutcome(t *testing.T) {
	old := dcs.Event{Leader: "b", At: time.Unix(1, 0), NoHandover: true}
	for name, c := range map[string]struct {
		action string
		format uint64
		added  []dcs.Event
		want   Result
		waits  bool
	}{
		"handover":   {Switchover, dcs.MemberFormat, []dcs.Event{{Leader: "b"}}, Done, true},
		"failover":   {Switchover, dcs.MemberFormat, []dcs.Event{{Leader: "b", NoHandover: true}}, Overtaken, true},
		"no event":   {Switchover, dcs.MemberFormat, nil, Done, true},
		"Patroni":    {Switchover, 0, nil, Done, false},
		"on request": {Failover, dcs.MemberFormat, nil, Done, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			before := dcs.Cluster{Leader: &dcs.Leader{Name: "a"}, Events: []dcs.Event{old}}
			runs := dcs.MemberData{Role: dcs.RolePrimary, State: dcs.StateRunning, TanistFormat: c.format}
			after, reads := before, 0
			after.Leader, after.Members = &dcs.Leader{Name: "b"}, []dcs.Member{{Name: "b", Data: runs}}
			load := func(context.Context) (dcs.Cluster, error) {
				if reads++; reads == 3 {
					after.Events = append(after.Events, c.added...)
				}
				return after, nil
			}
			got, sentence := FinalOutcome(t.Context(), before, after, Request{Action: c.action}, load)
			isUnconfirmed := strings.Contains(sentence, "not confirmed")
			if got != c.want || reads > 0 != c.waits || isUnconfirmed != (name == "no event") {
				t.Errorf("%s: %q after %d reads", name, sentence, reads)
			}
		})
	}
}
