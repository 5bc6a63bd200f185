//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// linkTrials are the cases in which the hosts are healthy, but a link between them is not.
func linkTrials() []trial {
	return []trial{
		{
			name: "sync-link-cut", title: "link to the synchronous standby cut", repetitions: 5,
			cutsLinks: true, sync: true,
			inject: cutSynchronousStandby, goals: goals{maxOutage: 5 * time.Second, lossless: true},
		},
		{
			name: "sync-links-back", title: "strict mode, links to both standbys cut for 15 s", repetitions: 5,
			cutsLinks: true, sync: true, strict: true,
			inject: cutBothStandbys, goals: goals{lossless: true, maxResumeTime: 3 * time.Second},
		},
		{
			name: "silent-switchover", title: "switchover beside a silent standby", repetitions: 5, cutsLinks: true,
			inject: withUnreachableStandby(requestSwitchover), goals: goals{maxOutage: 2 * time.Second, lossless: true},
		},
		{
			name: "silent-stop", title: "leader's agent stopped beside a silent standby",
			repetitions: 5, cutsLinks: true,
			inject: withUnreachableStandby(stopAndStart), goals: goals{maxOutage: 2 * time.Second, lossless: true},
		},
		{
			name: "slow-switchover", title: "switchover with an archive, over 16 Mbit/s", repetitions: 5,
			cutsLinks: true, archive: true, inject: overSlowLink, goals: goals{lossless: true},
		},
	}
}

// overSlowLink switches over at the beginning of a WAL file. With archive_mode, the shutdown pads
// that file, and its 16 MB take 8 s to arrive.
func overSlowLink(ctx context.Context, s *scenario) error {
	if _, err := s.c.SQL(ctx, s.leader, "select pg_switch_wal()"); err != nil {
		return err
	}
	if err := errors.Join(sleepUntil(ctx, s.w, s.w.Since()+time.Second), s.candidate.Throttle(16)); err != nil {
		return err
	}
	s.markFault()
	if err := errors.Join(requestSwitchover(ctx, s), s.candidate.Throttle(0)); err != nil {
		return err
	}
	return waitRecovered(ctx, s)
}

// setArchiveMode changes the setting, and restarts the servers until they have it.
func (b *bench) setArchiveMode(ctx context.Context, on bool) error {
	if b.archive == on {
		return nil
	}
	b.archive = on
	want := map[bool]string{true: "on", false: "off"}[on]
	parameters := map[string]any{"archive_mode": want, "archive_command": "exit 0"}
	if err := b.c.PatchConfig(ctx, map[string]any{"postgresql": map[string]any{"parameters": parameters}}); err != nil {
		return err
	}
	for _, n := range b.c.Nodes {
		for rows := [][]string{{""}}; rows[0][0] != want; {
			if _, _, err := n.RESTWithoutTimeout(ctx, http.MethodPost, "/restart", map[string]any{}); err != nil {
				return fmt.Errorf("restart %s: %w", n.Name, err)
			}
			_, err := b.waitHealthy(ctx)
			if err == nil {
				rows, err = b.c.SQL(ctx, n, "show archive_mode")
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// linkCutDuration is long enough for TCP to back off to several seconds.
const linkCutDuration = 15 * time.Second

func cutSynchronousStandby(ctx context.Context, s *scenario) error {
	if err := s.cutLinks(ctx, s.candidate); err != nil {
		return err
	}
	// TCP's backoff outlasts the cut. Until it ends, the next repetition would have no healthy
	// standby.
	end, err := s.c.SQL(ctx, s.leader, "select pg_current_wal_lsn()::text")
	const behind = "select count(*) from pg_stat_replication where flush_lsn < $1::text::pg_lsn"
	for rows := [][]string{{""}}; err == nil && rows[0][0] != "0"; {
		if err = sleepUntil(ctx, s.w, s.w.Since()+100*time.Millisecond); err == nil {
			rows, err = s.c.SQL(ctx, s.leader, behind, end[0][0])
		}
	}
	if err != nil {
		return fmt.Errorf("wait for the standby that was cut off: %w", err)
	}
	return waitRecovered(ctx, s)
}

func cutBothStandbys(ctx context.Context, s *scenario) error {
	if err := s.cutLinks(ctx, s.candidate, s.otherStandby()); err != nil {
		return err
	}
	s.returnedAt = s.w.Since()
	for s.w.Newest() <= s.returnedAt {
		if err := sleepUntil(ctx, s.w, s.w.Since()+50*time.Millisecond); err != nil {
			return fmt.Errorf("wait for a commit: %w", err)
		}
	}
	return waitRecovered(ctx, s)
}

// cutLinks drops the packets between the leader and some standbys for a while. All nodes can still
// reach the store.
func (s *scenario) cutLinks(ctx context.Context, standbys ...*testcluster.Node) (err error) {
	s.markFault()
	for _, n := range standbys {
		err = errors.Join(err, s.c.Drop(s.leader, n), s.c.Drop(n, s.leader))
	}
	if err == nil {
		err = sleepUntil(ctx, s.w, s.faultAt+linkCutDuration)
	}
	for _, n := range standbys {
		err = errors.Join(err, s.c.Deliver(s.leader, n), s.c.Deliver(n, s.leader))
	}
	return err
}

// otherStandby is the standby that a switchover does not name.
func (s *scenario) otherStandby() *testcluster.Node {
	isThird := func(n *testcluster.Node) bool { return n != s.leader && n != s.candidate }
	return s.c.Nodes[slices.IndexFunc(s.c.Nodes, isThird)]
}

// write30MBOfWAL is more WAL than the buffers of a connection hold, so that its sender blocks.
const write30MBOfWAL = "select count(pg_logical_emit_message(true, 'bench', repeat('x', 1 << 20))) " +
	"from generate_series(1, 30)"

// withUnreachableStandby cuts one standby off, writes, and then changes the leader.
func withUnreachableStandby(change func(context.Context, *scenario) error) func(context.Context, *scenario) error {
	return func(ctx context.Context, s *scenario) error {
		silent := s.otherStandby()
		if err := silent.Partition(); err != nil {
			return err
		}
		_, err := s.c.SQL(ctx, s.leader, write30MBOfWAL)
		if err == nil {
			s.markFault()
			err = change(ctx, s)
		}
		if err := errors.Join(err, silent.Heal()); err != nil {
			return err
		}
		return waitRecovered(ctx, s)
	}
}

func requestSwitchover(ctx context.Context, s *scenario) error {
	return s.c.Switchover(ctx, s.leader, s.candidate)
}

func stopAndStart(ctx context.Context, s *scenario) error {
	if err := s.leader.Stop(ctx); err != nil {
		return err
	}
	if _, err := s.c.WaitLeader(ctx, s.leader); err != nil {
		return err
	}
	return s.leader.Start()
}
