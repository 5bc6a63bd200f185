//go:build linux

package faults

import (
	"context"
	"strings"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// writeBulkWAL writes WAL that takes a second or more to replay. Its commit waits for no standby.
const writeBulkWAL = `do $$ begin
	set local synchronous_commit = local;
	drop table if exists ballast;
	create table ballast (id int primary key, mirror int unique);
	insert into ballast select n, -n from generate_series(1, 300000) n;
end $$`

// laggingStandby is the standby whose replay is paused.
func (h *injection) laggingStandby() *testcluster.Node { return h.standby() }

// currentStandby is the other standby.
func (h *injection) currentStandby() *testcluster.Node {
	return h.s.nodeAt(2 - h.Roll/2%(clusterSize-1))
}

// lagReplay pauses the replay of a standby, and writes much WAL for it. The other fault of the
// round may have stopped either server. The record then says so, and the fault continues without a
// lag.
func lagReplay(ctx context.Context, h *injection) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	h.reply = h.laggingStandby().Name + " lags"
	err := fault.ReplayPaused.Begin(ctx, h.laggingStandby())
	if err == nil {
		_, err = h.s.c.SQL(ctx, h.s.leader, writeBulkWAL)
	}
	if err != nil {
		h.reply, _, _ = strings.Cut("no lag: "+err.Error(), "\n")
	}
	return nil
}

// crashLagging ends the pause by a crash. A server that does not run has no pause to end.
func crashLagging(_ context.Context, h *injection) error {
	if err := h.laggingStandby().SignalServer(syscall.SIGQUIT); err != nil {
		h.reply += "; no crash: " + err.Error()
	}
	return nil
}

// loseLeaderDuringReplay causes an election while the only standby with all acknowledged commits
// replays its local WAL. That standby then knows only a lower bound of its position.
func loseLeaderDuringReplay(ctx context.Context, h *injection) error {
	h.node = h.s.leader
	if err := lagReplay(ctx, h); err != nil {
		return err
	}
	return fault.Sequence(
		fault.Wait(time.Second), // both standbys receive the ballast
		fault.LinksCut(fault.Outgoing, h.currentStandby()).Begin,
		fault.Wait(300*time.Millisecond), // one of them misses some commits
		fault.HostKilled.Begin,
		fault.Wait(3800*time.Millisecond), // the leader key is about to expire
		fault.Do(func() error { return crashLagging(ctx, h) }),
	)(ctx, h.node)
}

func restoreOldLeader(ctx context.Context, h *injection) error {
	return fault.Sequence(fault.LinksCut(fault.Outgoing, h.currentStandby()).End, fault.HostKilled.End)(ctx, h.node)
}
