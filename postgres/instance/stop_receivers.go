package instance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A server that is shutting down accepts no SQL. So before the signal, while clients still work,
// the stop finds out which replication clients are connected and which make no progress.

const (
	preStopQueryTimeout = 3 * time.Second // for all of those queries together
	silentAfter         = time.Second     // a receiver that lacks WAL and accepts none for this long is silent
)

// receiver is one row of pg_stat_replication. Its positions are 0 until it has reported them.
type receiver struct {
	process.Client
	isMember, isSuccessor bool
	write, flush          postgres.LSN
}

// replicationSnapshot holds the end of the server's WAL and its receivers at one moment.
type replicationSnapshot struct {
	end       postgres.LSN
	receivers map[int]receiver // by the pid of their WAL sender
}

const replicationQuery = `SELECT pid, application_name, usename, coalesce(host(client_addr), 'a local socket'),
	coalesce(write_lsn, '0/0'), coalesce(flush_lsn, '0/0'),
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END
FROM pg_stat_replication`

func readReplication(ctx context.Context, conn postgres.Conn, t postgres.Task) (replicationSnapshot, error) {
	rows, err := conn.Query(ctx, replicationQuery)
	if err != nil {
		return replicationSnapshot{}, fmt.Errorf("read pg_stat_replication: %w", err)
	}
	all := replicationSnapshot{receivers: map[int]receiver{}}
	for _, cols := range rows {
		row := &sqlresult.Row{Cols: cols}
		pid, name := row.Int(), row.Text()
		named := func(member string) bool { return postgres.IsApplicationOf(name, member) }
		r := receiver{
			isMember:    slices.ContainsFunc(t.Receivers, named),
			isSuccessor: slices.ContainsFunc(t.Heirs, named),
		}
		r.Application, r.Text = name, fmt.Sprintf("%s (user %s, from %s)", name, row.Text(), row.Text())
		r.write, r.flush, all.end = row.LSN(), row.LSN(), row.LSN()
		all.receivers[pid] = r
	}
	return all, nil
}

// bestSuccessor returns the possible successor with the most WAL. pid is 0 if none is connected.
func (now replicationSnapshot) bestSuccessor() (pid int, best receiver) {
	for _, p := range slices.Sorted(maps.Keys(now.receivers)) {
		if r := now.receivers[p]; r.isSuccessor && (pid == 0 || r.flush > best.flush) {
			pid, best = p, r
		}
	}
	return pid, best
}

// stalledMembers lists the members that lacked WAL in the first snapshot and have received none
// since.
func (now replicationSnapshot) stalledMembers(first replicationSnapshot) (pids []int) {
	for pid, r := range now.receivers {
		was, ok := first.receivers[pid]
		if ok && r.isMember && r.flush != 0 && r.flush < first.end && r.flush == was.flush && r.write == was.write {
			pids = append(pids, pid)
		}
	}
	return pids
}

// clients describes the replication clients for the stop. A member counts as silent only if a
// successor has all the WAL of the first snapshot. Otherwise that member may be the best copy.
func (now replicationSnapshot) clients(first replicationSnapshot) map[int]process.Client {
	favourite, successor := now.bestSuccessor()
	stalled := now.stalledMembers(first)
	known := map[int]process.Client{}
	for pid, r := range now.receivers {
		r.IsPreferred = pid == favourite
		r.Silent = successor.flush >= first.end && slices.Contains(stalled, pid)
		known[pid] = r.Client
	}
	return known
}

// queryReplicationClients lists the replication clients. Only a planned stop has time for that. If
// the query fails, the stop treats every client as a member.
func (i *Instance) queryReplicationClients(ctx context.Context, t postgres.Task) map[int]process.Client {
	if t.Patience == 0 || !t.By.IsZero() && len(t.Heirs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(preStopQueryTimeout, i.timeLeft(ctx, t)/2))
	defer cancel()
	conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return nil
	}
	defer sqlresult.Close(conn)
	first, err := readReplication(ctx, conn, t)
	if err != nil {
		return nil
	}
	now, end := first, time.Now().Add(silentAfter)
	for poll := (proc.Backoff{Next: time.Millisecond, Limit: 20 * time.Millisecond}); ; {
		favourite, successor := now.bestSuccessor()
		proven := time.Now().After(end) && successor.flush >= first.end
		if proven || favourite == 0 || len(now.receivers) == 1 || len(now.stalledMembers(first)) == 0 {
			return now.clients(first)
		}
		poll.Wait(ctx, nil)
		next, err := readReplication(ctx, conn, t)
		if err != nil {
			return now.clients(replicationSnapshot{}) // no receiver is proven to be silent
		}
		now = next
	}
}
