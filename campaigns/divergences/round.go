//go:build linux

package divergences

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
)

// round is a plan that is being run.
type round struct {
	*twoNodeCluster
	result
	oldLeader, newLeader *testcluster.Node // the leaders before and after the fork
}

func (p *twoNodeCluster) play(ctx context.Context, what plan) (result, error) {
	r := &round{twoNodeCluster: p, result: result{plan: what}}
	err := r.diverge(ctx)
	if err != nil {
		return r.result, err
	}
	ctx, cancel := harness.WithTimeout(ctx, timeout)
	defer cancel()
	logged := len(r.oldLeader.Log())
	if r.Agent, err = r.measure(r.newLeader, func() error { return r.rejoin(ctx) }); err == nil {
		err = testcluster.Await(ctx, "equal rows", r.checkSameRows)
	}
	if err != nil {
		r.Problem = err.Error()
		return r.result, nil
	}
	r.Cloned = strings.Contains(r.oldLeader.Log()[logged:], baseBackupLogText)
	if r.LeadsAgain = r.checkStreaming(ctx, r.newLeader) == nil; !r.LeadsAgain {
		r.measureBaselines(ctx)
	}
	return r.result, nil
}

// baseBackupLogText is what an agent logs when it begins a base backup.
const baseBackupLogText = "base backup: "

// rejoin brings the old leader's host back, and waits until one server streams from the other.
func (r *round) rejoin(ctx context.Context) error {
	sent, err := r.newLeader.SentBytes()
	if err != nil {
		return err
	}
	offlineFile := filepath.Join(r.oldLeader.Dir, archiveOfflineFile)
	err = errors.Join(os.Remove(offlineFile), r.Deliver(r.oldLeader, r.newLeader), r.fault().End(ctx, r.oldLeader))
	if err != nil {
		return err
	}
	if r.KillAfter > 0 {
		if err := r.killSource(ctx, sent+r.KillAfter); err != nil {
			return err
		}
	}
	return testcluster.AwaitEvery(ctx, 100*time.Millisecond, "a server to stream", func(ctx context.Context) error {
		err := r.checkStreaming(ctx, r.oldLeader)
		if err != nil && r.checkStreaming(ctx, r.newLeader) == nil { // the old leader has won an election meanwhile
			return nil
		}
		return err
	})
}

// killSource kills the new leader's host when its counter of sent bytes reaches limit, and starts
// its agent again.
func (r *round) killSource(ctx context.Context, limit int64) error {
	if err := testcluster.AwaitEvery(ctx, 2*time.Millisecond, "a copy", func(ctx context.Context) error {
		sent, err := r.newLeader.SentBytes()
		if err == nil && sent < limit {
			err = errors.New("the old leader copies nothing")
		}
		return err
	}); err != nil {
		return err
	}
	// Freeze the backends that serve the copy first, because finding all processes of a host takes
	// as long as a small copy.
	if _, err := r.newLeader.FreezeBackends(r.oldLeader.Host); err != nil {
		return err
	}
	return fault.HostKilled.During(ctx, r.newLeader)
}

// checkStreaming returns nil if n is a standby that has replayed everything its upstream has sent.
func (r *round) checkStreaming(ctx context.Context, n *testcluster.Node) error {
	if _, err := os.Stat(filepath.Join(n.DataDir, "standby.signal")); err != nil {
		return err
	}
	rows, err := r.SQL(ctx, n, "select 1 from pg_stat_wal_receiver where status = 'streaming'")
	if err == nil && len(rows) > 0 {
		const caughtUp = "select 1 from pg_stat_replication where state = 'streaming' and replay_lsn >= sent_lsn"
		rows, err = r.SQL(ctx, n.Others()[0], caughtUp)
	}
	if err == nil && len(rows) == 0 {
		err = fmt.Errorf("%s does not stream", n.Name)
	}
	return err
}

// checkSameRows returns nil if the agents report a healthy cluster, and both servers have all rows
// with the same values.
func (r *round) checkSameRows(ctx context.Context) error {
	leader, err := r.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	const checksum = "select count(*), sum(id::bigint * n)::text, (select count(*) from forks) from accounts"
	sums, err := judge.SameRows(ctx, leader, checksum)
	if err == nil && sums[0][0] != fmt.Sprint(tableRows) {
		return fmt.Errorf("%s of %d rows are left", sums[0][0], tableRows)
	}
	return err
}

// measureBaselines runs pg_rewind on the snapshot, and then pg_basebackup, from the same source.
// Neither is followed by a start of the server.
func (r *round) measureBaselines(ctx context.Context) {
	source := fmt.Sprintf("host=%s port=%d user=postgres", r.newLeader.Host, r.newLeader.PGPort)
	alone := func(prepared error, program string, args ...string) (c cost) {
		err := prepared
		if err == nil {
			command := append([]string{filepath.Join(r.PGBin, program)}, args...)
			c, err = r.measure(r.newLeader, func() error { return r.runCommand(ctx, command...) })
		}
		if err != nil {
			c.Failure = err.Error()
		}
		return c
	}
	rewind := []string{"--target-pgdata=" + r.scratchDir(), "--source-server=" + source}
	var err error
	if r.hasArchive {
		rewind = append(rewind, "--restore-target-wal")
		_, err = r.WriteFile("scratch/postgresql.auto.conf", "restore_command = '"+restoreCommand(r.Cluster)+"'\n")
	}
	r.Rewind = alone(err, "pg_rewind", rewind...)
	backup := []string{"--pgdata=" + r.scratchDir(), "--dbname=" + source, "--checkpoint=fast"}
	r.Backup = alone(os.RemoveAll(r.scratchDir()), "pg_basebackup", backup...)
}
