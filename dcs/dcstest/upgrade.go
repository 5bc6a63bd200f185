package dcstest

import (
	"errors"
	"maps"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// testUpgrade replaces a cluster's data after a major upgrade, and checks that the transaction and
// an acquire exclude each other.
func testUpgrade(t *testing.T, s *suite) {
	const oldID, newID, url = "7000000000000000001", "7000000000000000002", "http://a:8008/patroni"
	b, tool, node := s.open(t), s.client(t, ""), s.client(t, "a")
	for name, value := range map[string]string{
		"initialize": oldID, "config": `{"ttl":20}`, "status": `{"optime":90}`, "failover": `{"member":"b"}`,
		"sync": `{"leader":"a","sync_standby":"b"}`, "failsafe": `{"a":"x","b":"y"}`,
	} {
		s.put(t, b, "main/"+name, value, nil)
	}
	u := dcs.Upgrade{SystemID: newID, Member: "a", Checkpoint: 100, Former: dcs.FormerCluster{SystemID: oldID}}
	expect := func(c dcs.Cluster) dcs.Expect {
		return dcs.Expect{
			Sync: c.Sync.Version, Failsafe: c.FailsafeVersion, History: c.HistoryVersion, Reserved: c.Reserved.Version,
		}
	}

	vacant := s.load(t, tool)
	s.keepAliveAs(t, node, 1)
	s.acquireBy(t, node, dcs.Acquire{Expect: expect(vacant), Timeline: 2})
	if err := tool.PutUpgrade(s.ctx, &vacant, u, url); !errors.Is(err, dcs.ErrConflict) {
		t.Fatalf("after an acquire that it has not read: %v", err)
	}

	held := s.load(t, tool)
	if err := tool.PutUpgrade(s.ctx, &held, u, url); err != nil {
		t.Fatal(err)
	}
	if err := tool.PutUpgrade(s.ctx, &held, u, url); !errors.Is(err, dcs.ErrConflict) {
		t.Errorf("the same request again: %v", err)
	}
	c := s.load(t, node)
	if c.Upgrade == nil || c.Upgrade.Checkpoint != 100 || c.Initialize.SystemID != newID || c.LedSinceUpgrade() ||
		c.Leader != nil || c.Failover != nil || c.Status.Optime != 0 || c.Reserved.Timeline != 0 ||
		c.Sync.Standby != "" || !maps.Equal(c.Failsafe, map[string]string{"a": url}) ||
		c.Config.Version != held.Config.Version || len(c.Problems) > 0 {
		t.Fatalf("the store shows %+v", c)
	}

	stale := expect(c) // as if the cluster had none of the other keys: the history alone must do
	stale.History, stale.IgnoreInitialize = held.HistoryVersion, true
	late := dcs.Acquire{Expect: stale, Member: memberData(dcs.RolePromoted), Timeline: 3}
	if _, err := node.Acquire(s.ctx, late); !errors.Is(err, dcs.ErrConflict) {
		t.Fatalf("an acquire that was decided before the upgrade: %v", err)
	}
	s.acquireBy(t, node, dcs.Acquire{Expect: expect(c), Timeline: 1})
	if c := s.load(t, tool); !c.LedSinceUpgrade() {
		t.Errorf("the acquire does not show: %+v", c)
	}
}
