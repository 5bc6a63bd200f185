package embedetcd_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
)

// TestTransferLeadership: the leader of three finds a successor, which then leads. Without a
// majority of the others there is none. etcd may elect by itself at any time on a busy machine, so
// each step asks all members.
func TestTransferLeadership(t *testing.T) {
	t.Parallel()
	configs, err := embedetcd.Local(3, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range configs {
		configs[i].Heartbeat, configs[i].Election = 50*time.Millisecond, 500*time.Millisecond
	}
	servers := startAll(t, configs)
	ctx := within(t, testTimeout)
	transfer := func(from *embedetcd.Server) bool {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		successor, ok := from.Successor(attempt)
		to := slices.IndexFunc(configs, func(c embedetcd.Config) bool { return c.Name == successor.Name })
		return ok && from.TransferLeadership(attempt, successor) == nil && !from.Leads() && servers[to].Leads()
	}
	await := func(what string, holds func(*embedetcd.Server) bool) {
		for tick := time.Tick(20 * time.Millisecond); !slices.ContainsFunc(servers, holds); <-tick {
			if ctx.Err() != nil {
				t.Fatalf("no member %s", what)
			}
		}
	}
	await("hands the leadership over", transfer)

	if err := servers[2].Stop(ctx); err != nil {
		t.Fatal(err)
	}
	servers = servers[:2]
	await("leads", (*embedetcd.Server).Leads)
	for _, s := range servers {
		if successor, ok := s.Successor(within(t, 200*time.Millisecond)); ok {
			t.Errorf("%s is a successor, although etcd would stop without the leader", successor.Name)
		}
	}
}
