//go:build linux

package faults

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// ballast writes WAL that takes a second or more to replay. Its commit waits for no standby.
const ballast = `do $$ begin
	set local synchronous_commit = local;
	drop table if exists ballast;
	create table ballast (id int primary key, mirror int unique);
	insert into ballast select n, -n from generate_series(1, 300000) n;
end $$`

// lagging is the standby whose replay is paused.
func (h *hit) lagging() *testcluster.Node { return h.other() }

// current is the other standby.
func (h *hit) current() *testcluster.Node { return h.s.nodeAt(2 - h.Roll/2%(nodes-1)) }

// lagReplay pauses the replay of a standby, and gives it much to replay. The other fault of the
// round may have taken either server away: the record says so, and the fault goes on without a lag.
func lagReplay(ctx context.Context, h *hit) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	h.reply = h.lagging().Name + " lags"
	_, err := h.s.c.SQL(ctx, h.lagging(), "select pg_wal_replay_pause()")
	if err == nil {
		_, err = h.s.c.SQL(ctx, h.s.leader, ballast)
	}
	if err != nil {
		h.reply, _, _ = strings.Cut("no lag: "+err.Error(), "\n")
	}
	return nil
}

// crashLagging ends the pause by a crash. A server that does not run has no pause to end.
func crashLagging(_ context.Context, h *hit) error {
	if err := h.lagging().SignalServer(syscall.SIGQUIT); err != nil {
		h.reply += "; no crash: " + err.Error()
	}
	return nil
}

// loseLeaderDuringReplay makes the election come while the one standby with all acknowledged
// commits replays its own WAL. It then knows a lower bound of its position only.
func loseLeaderDuringReplay(ctx context.Context, h *hit) error {
	h.node = h.s.leader
	if err := lagReplay(ctx, h); err != nil {
		return err
	}
	steps := []func() error{
		func() error { return harness.Sleep(ctx, time.Second) }, // both standbys receive the ballast
		func() error { return h.s.c.Drop(h.node, h.current()) },
		func() error { return harness.Sleep(ctx, 300*time.Millisecond) }, // one of them misses some commits
		func() error { return h.node.KillHost(ctx) },
		func() error { return harness.Sleep(ctx, 3800*time.Millisecond) }, // the leader key is about to expire
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return crashLagging(ctx, h)
}

func returnLeader(ctx context.Context, h *hit) error {
	return errors.Join(h.join(h.current()), startAgent(ctx, h))
}
