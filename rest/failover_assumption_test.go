package rest

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// An assumption reaches the DCS with the vacancy that it was made for, or not at all.
func TestFailoverAssumesStopped(t *testing.T) {
	const failover = `{"candidate":"n2","assume_stopped":"n1"}`
	for _, tc := range []struct {
		target, body, release string
		hasLeader             bool
		want                  string
	}{
		{"/failover", failover, "0.6.0", false, "Successfully"},
		{"/failover", failover, "0.6.0", true, "n1 holds the leader key"},
		{"/failover", failover, "0.5.0", false, "n2 would ignore"},
		{"/failover", `{"candidate":"n2","assume_stopped":"n1,"}`, "0.6.0", false, "is empty"},
		{"/switchover", `{"leader":"n1","candidate":"n2","assume_stopped":"n3"}`, "0.6.0", true, "only a failover"},
	} {
		st := primary()
		st.Cluster.Version, st.Cluster.Member("n2").Data.Tanist = 77, tc.release
		if st.Cluster.Leader.Meta.Session = "s1"; !tc.hasLeader {
			st.Cluster.Leader = nil
		}
		store := resttest.NewStore(st.Cluster)
		store.Written = func(c dcs.Cluster) {
			if f := c.Failover; tc.want != "Successfully" || f.AssumeStopped != "n1" || f.AssumedAt != 77 {
				t.Errorf("%+v: the request in the DCS is %+v", tc, f)
			}
			store.Change(func(c *dcs.Cluster) { takeLeaderKey(c, "n2", dcs.RolePrimary) })
		}
		cfg := testConfig(resttest.NewNode(now, st), store)
		cfg.Peers = resttest.Peers{"n2": editedPeer(func(*ha.PeerAnswer) {})}
		if w := send(newHandler(t, cfg), "POST", tc.target, tc.body); !strings.Contains(w.Body.String(), tc.want) {
			t.Errorf("%+v: %d %s", tc, w.Code, w.Body)
		}
	}
}
