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

// linkTrials are those in which hosts are healthy, and a link between them is not.
func linkTrials() []trial {
	return []trial{
		{
			name: "sync-link-cut", title: "link to the synchronous standby cut", n: 5, links: true, sync: true,
			act: cutSynchronousStandby, goals: goals{most: 5 * time.Second, lossless: true},
		},
		{
			name: "sync-links-back", title: "strict mode, links to both standbys cut for 15 s", n: 5,
			links: true, sync: true, strict: true,
			act: cutBothStandbys, goals: goals{lossless: true, returns: 3 * time.Second},
		},
		{
			name: "silent-switchover", title: "switchover beside a silent standby", n: 5, links: true,
			act: besideSilentStandby(handOver), goals: goals{most: 2 * time.Second, lossless: true},
		},
		{
			name: "silent-stop", title: "leader's agent stopped beside a silent standby", n: 5, links: true,
			act: besideSilentStandby(stopAndStart), goals: goals{most: 2 * time.Second, lossless: true},
		},
		{
			name: "slow-switchover", title: "switchover with an archive, over 16 Mbit/s", n: 5,
			links: true, archive: true, act: overSlowLink, goals: goals{lossless: true},
		},
	}
}

// overSlowLink hands over at the beginning of a WAL file. With archive_mode the stop fills that
// file, and its 16 MB take 8 s to arrive.
func overSlowLink(ctx context.Context, s *scene) error {
	if _, err := s.c.SQL(ctx, s.leader, "select pg_switch_wal()"); err != nil {
		return err
	}
	if err := errors.Join(until(ctx, s.w, s.w.Since()+time.Second), s.other.Throttle(16)); err != nil {
		return err
	}
	s.begin()
	if err := errors.Join(handOver(ctx, s), s.other.Throttle(0)); err != nil {
		return err
	}
	return healthy(ctx, s)
}

// archiveMode restarts the servers until they have the setting.
func (b *bench) archiveMode(ctx context.Context, on bool) error {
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
			if _, _, err := n.Ask(ctx, http.MethodPost, "/restart", map[string]any{}); err != nil {
				return fmt.Errorf("restart %s: %w", n.Name, err)
			}
			_, err := b.healthy(ctx)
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

// cutFor is long enough for TCP to back off to several seconds.
const cutFor = 15 * time.Second

func cutSynchronousStandby(ctx context.Context, s *scene) error {
	if err := s.cutLinks(ctx, s.other); err != nil {
		return err
	}
	// TCP's back-off outlasts the cut. Until it ends, the next repetition would have no healthy
	// standby.
	end, err := s.c.SQL(ctx, s.leader, "select pg_current_wal_lsn()::text")
	const behind = "select count(*) from pg_stat_replication where flush_lsn < $1::text::pg_lsn"
	for rows := [][]string{{""}}; err == nil && rows[0][0] != "0"; {
		if err = until(ctx, s.w, s.w.Since()+100*time.Millisecond); err == nil {
			rows, err = s.c.SQL(ctx, s.leader, behind, end[0][0])
		}
	}
	if err != nil {
		return fmt.Errorf("wait for the standby that was cut off: %w", err)
	}
	return healthy(ctx, s)
}

func cutBothStandbys(ctx context.Context, s *scene) error {
	if err := s.cutLinks(ctx, s.other, s.third()); err != nil {
		return err
	}
	s.back = s.w.Since()
	for s.w.Newest() <= s.back {
		if err := until(ctx, s.w, s.w.Since()+50*time.Millisecond); err != nil {
			return fmt.Errorf("wait for a commit: %w", err)
		}
	}
	return healthy(ctx, s)
}

// cutLinks drops the packets between the leader and some standbys for a while. All reach the store.
func (s *scene) cutLinks(ctx context.Context, standbys ...*testcluster.Node) (err error) {
	s.begin()
	for _, n := range standbys {
		err = errors.Join(err, s.c.Drop(s.leader, n), s.c.Drop(n, s.leader))
	}
	if err == nil {
		err = until(ctx, s.w, s.fault+cutFor)
	}
	for _, n := range standbys {
		err = errors.Join(err, s.c.Deliver(s.leader, n), s.c.Deliver(n, s.leader))
	}
	return err
}

// third is the standby that a switchover does not name.
func (s *scene) third() *testcluster.Node {
	isThird := func(n *testcluster.Node) bool { return n != s.leader && n != s.other }
	return s.c.Nodes[slices.IndexFunc(s.c.Nodes, isThird)]
}

// thirtyMB is more WAL than the buffers of a connection hold, so that its sender blocks.
const thirtyMB = "select count(pg_logical_emit_message(true, 'bench', repeat('x', 1 << 20))) " +
	"from generate_series(1, 30)"

// besideSilentStandby cuts one standby off, writes, and then changes the leader.
func besideSilentStandby(change func(context.Context, *scene) error) func(context.Context, *scene) error {
	return func(ctx context.Context, s *scene) error {
		silent := s.third()
		if err := silent.Partition(); err != nil {
			return err
		}
		_, err := s.c.SQL(ctx, s.leader, thirtyMB)
		if err == nil {
			s.begin()
			err = change(ctx, s)
		}
		if err := errors.Join(err, silent.Heal()); err != nil {
			return err
		}
		return healthy(ctx, s)
	}
}

func handOver(ctx context.Context, s *scene) error { return s.c.Switchover(ctx, s.leader, s.other) }

func stopAndStart(ctx context.Context, s *scene) error {
	if err := s.leader.Stop(ctx); err != nil {
		return err
	}
	if _, err := s.c.WaitLeader(ctx, s.leader); err != nil {
		return err
	}
	return s.leader.Start()
}
