//go:build linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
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
			inject: silentSwitchover, goals: goals{maxOutage: 2 * time.Second, lossless: true},
		},
		{
			name: "silent-stop", title: "leader's agent stopped beside a silent standby",
			repetitions: 5, cutsLinks: true,
			inject: silentStop, goals: goals{maxOutage: 2 * time.Second, lossless: true},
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
	if err := errors.Join(harness.Sleep(ctx, time.Second), s.candidate.Throttle(16)); err != nil {
		return err
	}
	return s.play(ctx, fault.Fault{Begin: s.handOver, End: fault.Do(func() error { return s.candidate.Throttle(0) })})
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
	s.markFault()
	if err := fault.LinksCut(fault.BothWays, s.candidate).During(ctx, s.leader, s.until(linkCutDuration)); err != nil {
		return err
	}
	// TCP's backoff outlasts the cut. Until it ends, the next repetition would have no healthy
	// standby.
	end, err := s.c.SQL(ctx, s.leader, "select pg_current_wal_lsn()::text")
	const behind = "select count(*) from pg_stat_replication where flush_lsn < $1::text::pg_lsn"
	for rows := [][]string{{""}}; err == nil && rows[0][0] != "0"; {
		if err = harness.Sleep(ctx, 100*time.Millisecond); err == nil {
			rows, err = s.c.SQL(ctx, s.leader, behind, end[0][0])
		}
	}
	if err != nil {
		return fmt.Errorf("wait for the standby that was cut off: %w", err)
	}
	return waitRecovered(ctx, s)
}

func cutBothStandbys(ctx context.Context, s *scenario) error {
	cut := fault.LinksCut(fault.BothWays, s.leader.Others()...)
	cut.End = fault.Sequence(cut.End, s.markReturn)
	return s.play(ctx, cut, s.until(linkCutDuration))
}

// write30MBOfWAL is more WAL than the buffers of a connection hold, so that its sender blocks.
const write30MBOfWAL = "select count(pg_logical_emit_message(true, 'bench', repeat('x', 1 << 20))) " +
	"from generate_series(1, 30)"

// besideSilentStandby cuts off the standby that is no candidate, writes, and changes the leader.
func (s *scenario) besideSilentStandby(ctx context.Context, change fault.Step) error {
	silent := slices.DeleteFunc(s.leader.Others(), func(n *testcluster.Node) bool { return n == s.candidate })[0]
	if err := errors.Join(silent.Partition(), s.leader.Exec(ctx, write30MBOfWAL)); err != nil {
		return errors.Join(err, silent.Heal())
	}
	return s.play(ctx, fault.Fault{Begin: change, End: fault.Do(silent.Heal)})
}

func silentSwitchover(ctx context.Context, s *scenario) error {
	return s.besideSilentStandby(ctx, s.handOver)
}

func silentStop(ctx context.Context, s *scenario) error {
	return s.besideSilentStandby(ctx, fault.OrderlyStop)
}
