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
		err = retryUntilOK(ctx, 200*time.Millisecond, func() error { return r.checkSameRows(ctx) })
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
	back := r.oldLeader.Heal
	if r.Cause == causeCrash {
		back = r.oldLeader.Start
	}
	offlineFile := filepath.Join(r.oldLeader.Dir, archiveOfflineFile)
	if err := errors.Join(os.Remove(offlineFile), r.Deliver(r.oldLeader, r.newLeader), back()); err != nil {
		return err
	}
	if r.KillAfter > 0 {
		if err := r.killSource(ctx, sent+r.KillAfter); err != nil {
			return err
		}
	}
	return retryUntilOK(ctx, 100*time.Millisecond, func() error {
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
	if err := retryUntilOK(ctx, 2*time.Millisecond, func() error {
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
	if err := r.newLeader.KillHost(ctx); err != nil {
		return err
	}
	return r.newLeader.Start()
}

// checkStreaming returns nil if n is a standby that has replayed everything its upstream has sent.
func (r *round) checkStreaming(ctx context.Context, n *testcluster.Node) error {
	if _, err := os.Stat(filepath.Join(n.DataDir, "standby.signal")); err != nil {
		return err
	}
	rows, err := r.SQL(ctx, n, "select 1 from pg_stat_wal_receiver where status = 'streaming'")
	if err == nil && len(rows) > 0 {
		const caughtUp = "select 1 from pg_stat_replication where state = 'streaming' and replay_lsn >= sent_lsn"
		rows, err = r.SQL(ctx, r.other(n), caughtUp)
	}
	if err == nil && len(rows) == 0 {
		err = fmt.Errorf("%s does not stream", n.Name)
	}
	return err
}

// checkSameRows returns nil if the agents report a healthy cluster, and both servers have all rows
// with the same values.
func (r *round) checkSameRows(ctx context.Context) error {
	if _, err := r.WaitHealthy(ctx); err != nil {
		return err
	}
	var sums []string
	for _, n := range r.Nodes {
		const checksum = "select count(*), sum(id::bigint * n)::text, (select count(*) from forks) from accounts"
		rows, err := r.SQL(ctx, n, checksum)
		if err != nil {
			return err
		}
		sums = append(sums, strings.Join(rows[0], " "))
	}
	if sums[0] != sums[1] || !strings.HasPrefix(sums[0], fmt.Sprint(tableRows, " ")) {
		return fmt.Errorf("rows are missing or differ: %q", sums)
	}
	return nil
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
