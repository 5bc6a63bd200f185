package rest

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// A switchover that would lose a logical slot names it, unless the request insists.
func TestSwitchoverAndLogicalSlots(t *testing.T) {
	for _, tc := range []struct {
		target, body string
		code         int
		insists      bool
	}{
		{"/switchover", `{"leader":"n1","candidate":"n2"}`, 412, false},
		{"/switchover", `{"leader":"n1"}`, 200, false},
		{"/switchover", `{"leader":"n1","candidate":"n2","allow_slot_loss":true}`, 200, true},
		{"/failover", `{"candidate":"n2"}`, 200, false},
	} {
		st := primary()
		st.Cluster.Status.Slots = map[string]uint64{"cdc": 90, "copied:cdc": 7}
		store := resttest.NewStore(st.Cluster)
		store.Written = func(c dcs.Cluster) {
			if c.Failover.AllowSlotLoss != tc.insists {
				t.Errorf("%s: the request in the store is %+v", tc.body, c.Failover)
			}
			store.Change(func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePrimary) })
		}
		cfg := testConfig(resttest.NewNode(now, st), store)
		cfg.Peers = resttest.Peers{
			"n2": editedPeer(func(a *ha.PeerAnswer) { a.LogicalSlots = []string{} }),
			"n3": editedPeer(func(a *ha.PeerAnswer) { a.LogicalSlots = []string{"cdc"} }),
		}
		w := send(newHandler(t, cfg), "POST", tc.target, tc.body)
		if w.Code != tc.code || strings.Contains(bodyWithReasons(w), "logical slot cdc") != (tc.code == 412) {
			t.Errorf("%s: %d %q, want %d", tc.body, w.Code, w.Body, tc.code)
		}
	}
}

func TestSlotsWithoutRoomAreRefused(t *testing.T) {
	const body = `{"slots":{"a":0,"b":0,"c":0,"d":0},"postgresql":{"parameters":{"max_replication_slots":4}}}`
	w := send(handlerFor(t, primary()), "PUT", "/config", body)
	if w.Code != 400 || !strings.Contains(w.Body.String(), "raise max_replication_slots") {
		t.Errorf("%d %q", w.Code, w.Body)
	}
}

// A missing list would mean that the slots are unknown, which refuses no switchover.
func TestLackOfSlotsIsReportedAfterWALLevelIsLowered(t *testing.T) {
	st, standby := &ha.Status{}, &postgres.SQLFacts{InRecovery: true}
	if got := logicalSlots(st, standby); got != nil {
		t.Errorf("in a cluster without logical slots: %#v", got)
	}
	st.Cluster.Status.Slots = map[string]uint64{"cdc": 90, "copied:cdc": 7}
	if got := logicalSlots(st, standby); got == nil {
		t.Error("the leader has a slot, and the standby does not say that it lacks it")
	}
}
