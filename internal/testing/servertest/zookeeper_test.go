package servertest

import (
	"context"
	"testing"
	"time"
)

// TestEnsemble: three members serve, one of them leads, and another takes over when that one is
// killed.
func TestEnsemble(t *testing.T) {
	if testing.Short() {
		t.Skip("starts three servers")
	}
	servers := StartZooKeeper(t, ZooKeeperOptions{Members: 3})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	leader := func() *ZooKeeper {
		for _, s := range servers {
			if s.IsLeader(ctx) {
				return s
			}
		}
		return nil
	}
	old := leader()
	if old == nil {
		t.Fatal("no leader")
	}
	old.Kill()
	for leader() == nil {
		if ctx.Err() != nil {
			t.Fatal("no leader after the old one was killed")
		}
	}
	if err := old.Restart(ctx); err != nil {
		t.Fatal(err)
	}
	if old.IsLeader(ctx) {
		t.Error("the former leader leads again, though another was elected")
	}
}
