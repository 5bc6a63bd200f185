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

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// round is a plan while it is played.
type round struct {
	*pair
	result
	old, next *testcluster.Node // the leaders before and after the fork
}

func (p *pair) play(ctx context.Context, what plan) (result, error) {
	r := &round{pair: p, result: result{plan: what}}
	err := r.diverge(ctx)
	if err != nil {
		return r.result, err
	}
	ctx, cancel := harness.WithTimeout(ctx, patience)
	defer cancel()
	logged := len(r.old.Log())
	if r.Agent, err = r.measure(r.next, func() error { return r.rejoin(ctx) }); err == nil {
		err = until(ctx, 200*time.Millisecond, func() error { return r.sameRows(ctx) })
	}
	if err != nil {
		r.Problem = err.Error()
		return r.result, nil
	}
	r.Cloned = strings.Contains(r.old.Log()[logged:], cloneLine)
	if r.LeadsAgain = r.streams(ctx, r.next) == nil; !r.LeadsAgain {
		r.compare(ctx)
	}
	return r.result, nil
}

// cloneLine is what an agent logs when it begins a base backup.
const cloneLine = "base backup: "

// rejoin brings the old leader's host back, and waits until one server streams from the other.
func (r *round) rejoin(ctx context.Context) error {
	sent, err := r.next.Sent()
	if err != nil {
		return err
	}
	back := r.old.Heal
	if r.Cause == crash {
		back = r.old.Start
	}
	if err := errors.Join(os.Remove(filepath.Join(r.old.Dir, offline)), r.Deliver(r.old, r.next), back()); err != nil {
		return err
	}
	if r.KillAfter > 0 {
		if err := r.killSource(ctx, sent+r.KillAfter); err != nil {
			return err
		}
	}
	return until(ctx, 100*time.Millisecond, func() error {
		err := r.streams(ctx, r.old)
		if err != nil && r.streams(ctx, r.next) == nil { // the old leader has won an election meanwhile
			return nil
		}
		return err
	})
}

// killSource kills the new leader's host when its counter of sent bytes reaches limit, and starts
// its agent again.
func (r *round) killSource(ctx context.Context, limit int64) error {
	if err := until(ctx, 2*time.Millisecond, func() error {
		sent, err := r.next.Sent()
		if err == nil && sent < limit {
			err = errors.New("the old leader copies nothing")
		}
		return err
	}); err != nil {
		return err
	}
	// What serves the copy is stopped first: to find all processes of a host takes as long as a
	// small copy.
	if _, err := r.next.FreezeBackends(r.old.Host); err != nil {
		return err
	}
	if err := r.next.KillHost(ctx); err != nil {
		return err
	}
	return r.next.Start()
}

// streams returns nil if n is a standby that has replayed all that its upstream is known to have.
func (r *round) streams(ctx context.Context, n *testcluster.Node) error {
	if _, err := os.Stat(filepath.Join(n.DataDir, "standby.signal")); err != nil {
		return err
	}
	rows, err := r.SQL(ctx, n, "select 1 from pg_stat_wal_receiver where status = 'streaming'")
	if err == nil && len(rows) > 0 {
		rows, err = r.SQL(ctx, r.other(n), "select 1 from pg_stat_replication where state = 'streaming' and replay_lsn >= sent_lsn")
	}
	if err == nil && len(rows) == 0 {
		err = fmt.Errorf("%s does not stream", n.Name)
	}
	return err
}

// sameRows returns nil if the agents call the cluster healthy, and both servers have all rows with
// the same values.
func (r *round) sameRows(ctx context.Context) error {
	if _, err := r.WaitHealthy(ctx); err != nil {
		return err
	}
	var sums []string
	for _, n := range r.Nodes {
		rows, err := r.SQL(ctx, n, "select count(*), sum(id::bigint * n)::text, (select count(*) from forks) from accounts")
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

// compare runs pg_rewind on the snapshot, and then pg_basebackup, from the same source. Neither is
// followed by a start of the server.
func (r *round) compare(ctx context.Context) {
	source := fmt.Sprintf("host=%s port=%d user=postgres", r.next.Host, r.next.PGPort)
	alone := func(prepared error, program string, args ...string) (c cost) {
		err := prepared
		if err == nil {
			c, err = r.measure(r.next, func() error { return r.command(ctx, append([]string{filepath.Join(r.PGBin, program)}, args...)...) })
		}
		if err != nil {
			c.Failure = err.Error()
		}
		return c
	}
	rewind := []string{"--target-pgdata=" + r.scratch(), "--source-server=" + source}
	var err error
	if r.archives {
		rewind = append(rewind, "--restore-target-wal")
		_, err = r.WriteFile("scratch/postgresql.auto.conf", "restore_command = '"+restoreCommand(r.Cluster)+"'\n")
	}
	r.Rewind = alone(err, "pg_rewind", rewind...)
	r.Backup = alone(os.RemoveAll(r.scratch()), "pg_basebackup", "--pgdata="+r.scratch(), "--dbname="+source, "--checkpoint=fast")
}
