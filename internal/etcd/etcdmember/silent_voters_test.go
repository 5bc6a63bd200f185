package etcdmember

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

func TestFirewallIsNotTakenForAStoppedAgent(t *testing.T) {
	const ttl = 30 * time.Second
	st := &ha.Status{Name: "a", Settings: ha.Settings{TTL: ttl}}
	st.Cluster.Members = []dcs.Member{{Name: "a"}, {Name: "failed"}, {Name: "firewalled"}}
	st.Cluster.Members[1].Data.TanistFindings = []finding.Finding{{Kind: finding.StoreMemberDown}}
	voters := map[string]bool{"a": true, "failed": false, "firewalled": false, "stopped": false}
	silent, began := silentVoters{}, time.Now()
	for _, after := range []time.Duration{0, ttl} {
		if found := silent.judge(began.Add(after), voters, st); len(found) > 0 {
			t.Errorf("after %v, the key of a lost host may still exist: %v", after, found)
		}
	}
	found := silent.judge(began.Add(ttl+time.Second), voters, st)
	if len(found) != 1 || found[0].Member != "firewalled" || !strings.Contains(found[0].Remedy, "firewall ") {
		t.Errorf("the findings are %v", found)
	}
}
