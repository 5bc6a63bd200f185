//go:build linux

package accidents

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// fillAllDisks leaves no candidate for a handover. The standbys get free space only when the
// primary has noticed its own.
func (s *scenario) fillAllDisks() fault.Fault {
	own, others := fault.VolumeFull, fault.On(fault.VolumeFull, s.victim.Others()...)
	noticed := func(ctx context.Context, _ *testcluster.Node) error { return s.awaitNoProblem(ctx, "has no room") }
	return fault.Fault{
		Begin: fault.Sequence(others.Begin, own.Begin),
		End:   fault.Sequence(own.End, noticed, others.End),
	}
}

// damagePage overwrites a page of a table, and reads it. A restart empties the buffers in between.
func (s *scenario) damagePage() fault.Fault {
	damage := func(ctx context.Context, n *testcluster.Node) error {
		var rows [][]string
		err := testcluster.Await(ctx, "the restart", func(ctx context.Context) (err error) {
			if pid, _ := n.Postmaster(); pid == s.postmaster {
				return errors.New("the old postmaster is still running")
			}
			rows, err = s.SQL(ctx, n, "select pg_relation_filepath('damaged')")
			return err
		})
		if err != nil {
			return err
		}
		f, err := os.OpenFile(filepath.Join(n.DataDir, rows[0][0]), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte("damage"), 5000)
		if err = errors.Join(err, f.Close()); err == nil && n.Exec(ctx, "select count(*) from damaged") == nil {
			return errors.New("a damaged page was read without an error")
		}
		return err
	}
	create := fault.SQL("create table damaged as select generate_series(1, 1000) as i", "checkpoint")
	return fault.Fault{
		Begin: fault.Sequence(create, fault.Restart, damage),
		End:   fault.SQL("drop table damaged", "select pg_stat_reset()"),
	}
}

// takeConnections opens sessions until only one is left, which is reserved for superusers.
func (s *scenario) takeConnections() fault.Fault {
	var taken []*pgx.Conn
	take := func(ctx context.Context, n *testcluster.Node) error {
		cfg, err := s.ConnConfig(n, "postgres")
		for err == nil {
			var conn *pgx.Conn
			if conn, err = pgx.ConnectConfig(ctx, cfg); err == nil {
				taken = append(taken, conn)
			}
		}
		if len(taken) == 0 {
			return err
		}
		return taken[0].Close(ctx)
	}
	release := func(ctx context.Context, _ *testcluster.Node) (err error) {
		for _, conn := range taken {
			err = errors.Join(err, conn.Close(ctx))
		}
		return err
	}
	return fault.Fault{Begin: take, End: release}
}

// forbidForks keeps the postmaster from starting processes, as on a host without free memory.
// prlimit runs as the postmaster's user, because no other may change its limits in a container.
func (s *scenario) forbidForks() fault.Fault {
	var former string
	pid := strconv.Itoa(s.postmaster)
	forbid := func(ctx context.Context, n *testcluster.Node) (err error) {
		former, err = run(ctx, n, "prlimit", "--pid", pid, "--nproc", "--output=SOFT", "--noheadings")
		if err == nil {
			_, err = run(ctx, n, "prlimit", "--pid", pid, "--nproc=1:")
		}
		return err
	}
	allow := func(ctx context.Context, n *testcluster.Node) error {
		_, err := run(ctx, n, "prlimit", "--pid", pid, "--nproc="+strings.TrimSpace(former)+":")
		return err
	}
	return fault.Fault{Begin: forbid, End: allow}
}

// littleWAL lets recycleWAL remove segments, even if a slot needs them.
const littleWAL = "bootstrap: {dcs: {postgresql: {parameters: {wal_keep_size: 32MB, max_slot_wal_keep_size: 32MB}}}}\n"

func (s *scenario) recycleWAL() fault.Step {
	next := fault.SQL("insert into batch values ('')", "select pg_switch_wal()", "checkpoint")
	return on([]*testcluster.Node{s.primary}, slices.Repeat([]fault.Step{next}, 6)...)
}

func (s *scenario) loseSlot() fault.Fault {
	create := fault.SQL("select pg_create_physical_replication_slot('forgotten', true)")
	return fault.Fault{
		Begin: fault.Sequence(create, s.recycleWAL()),
		End:   fault.SQL("select pg_drop_replication_slot('forgotten')"),
	}
}

// removeNeededWAL stops the standby until the primary has recycled the WAL that it needs.
func (s *scenario) removeNeededWAL() fault.Fault {
	return fault.Fault{Begin: fault.Sequence(stopped.Begin, s.recycleWAL(), stopped.End)}
}
