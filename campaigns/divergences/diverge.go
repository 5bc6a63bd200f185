//go:build linux

package divergences

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// diverge produces a new leader, and an old leader that is dead or cut off and has commits that the
// new one lacks.
func (r *round) diverge(ctx context.Context) (err error) {
	ctx, cancel := harness.WithTimeout(ctx, timeout)
	defer cancel()
	if r.oldLeader, err = r.WaitHealthy(ctx); err != nil {
		return err
	}
	r.newLeader = r.oldLeader.Others()[0]
	if err := r.Drop(r.oldLeader, r.newLeader); err != nil {
		return err
	}
	// A walsender whose socket is full cannot end, and the checkpoint that invalidates its slot
	// would wait for it.
	if err := r.oldLeader.Exec(ctx, "select pg_terminate_backend(pid) from pg_stat_replication"); err != nil {
		return err
	}
	if err := r.writeWAL(ctx, r.oldLeader, r.Lost, r.Recycled == recycledOnOld); err != nil {
		return err
	}
	if _, err := r.oldLeader.WriteFile(archiveOfflineFile, ""); err != nil {
		return err
	}
	if err := r.oldLeader.Exec(ctx, fmt.Sprintf("insert into forks values (%d)", r.Round)); err != nil {
		return err
	}
	if err := r.failOver(ctx); err != nil {
		return err
	}
	rows, err := r.SQL(ctx, r.newLeader, "select 1 from forks where round = $1", r.Round)
	if err != nil || len(rows) > 0 {
		return errors.Join(errors.New("the new leader is not known to lack a commit of the old one"), err)
	}
	if err := r.writeWAL(ctx, r.newLeader, r.Later, r.Recycled == recycledOnNew); err != nil {
		return err
	}
	return r.snapshot(ctx)
}

func (r *round) fault() fault.Fault {
	if r.Cause == causeCrash {
		return fault.HostKilled
	}
	return fault.HostCut
}

// failOver kills or cuts off the old leader while a client on its host writes, and waits for the
// new leader.
func (r *round) failOver(ctx context.Context) error {
	var client sync.WaitGroup
	defer client.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := r.connect(ctx, r.oldLeader)
	if err != nil {
		return err
	}
	client.Go(func() {
		defer conn.Close(ctx)
		_ = r.updateRandomRows(ctx, conn, math.MaxInt) // it ends with its server
	})
	if err := r.fault().Begin(ctx, r.oldLeader); err != nil {
		return err
	}
	return testcluster.Await(ctx, "the failover", func(ctx context.Context) error {
		return r.newLeader.Exec(ctx, "select pg_current_xact_id()::text")
	})
}

func (r *round) connect(ctx context.Context, n *testcluster.Node) (*pgx.Conn, error) {
	cfg, err := r.ConnConfigInside(n, "postgres")
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, cfg)
}

// updateRandomRows commits changes of random rows, 100 a second at most.
func (r *round) updateRandomRows(ctx context.Context, conn *pgx.Conn, transactions int) error {
	rng := rand.New(rand.NewPCG(r.Seed+uint64(transactions), uint64(r.Round)))
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	for range transactions {
		if _, err := conn.Exec(ctx, "update accounts set n = n + 1 where id = $1", 1+rng.IntN(tableRows)); err != nil {
			return err
		}
		<-pace.C
	}
	return nil
}

// writeWAL commits transactions on n. With recycle, it continues until the WAL file in which they
// began has left pg_wal.
func (r *round) writeWAL(ctx context.Context, n *testcluster.Node, transactions int, recycle bool) error {
	conn, err := r.connect(ctx, n)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var first string
	if err := conn.QueryRow(ctx, "select pg_walfile_name(pg_current_wal_insert_lsn())").Scan(&first); err != nil {
		return err
	}
	if err := r.updateRandomRows(ctx, conn, transactions); err != nil || !recycle {
		return err
	}
	for files := 1; ; files++ {
		sql := "select pg_logical_emit_message(false, '', ''), pg_switch_wal()"
		if files > keptWALFiles {
			sql += "; checkpoint"
		}
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
		if _, err := os.Stat(filepath.Join(n.DataDir, "pg_wal", first)); errors.Is(err, os.ErrNotExist) {
			return nil
		}
	}
}

// scratchDir is the data directory on which pg_rewind and pg_basebackup run without an agent.
func (r *round) scratchDir() string { return filepath.Join(r.Dir, "scratch") }

// snapshot copies the diverged data directory as a crash would leave it. It flushes the copy, so
// that no measurement includes that time.
func (r *round) snapshot(ctx context.Context) error {
	defer r.oldLeader.ThawBackends("")
	if _, err := r.oldLeader.FreezeBackends(""); err != nil {
		return err
	}
	const script = `rm -rf "$2" && cp -a "$1" "$2" && rm -f "$2/standby.signal" "$2/postmaster.pid"`
	if err := r.runCommand(ctx, "sh", "-c", script, "sh", r.oldLeader.DataDir, r.scratchDir()); err != nil {
		return err
	}
	r.oldLeader.ThawBackends("")
	return r.runCommand(ctx, "sync", "--file-system", r.scratchDir())
}
