package instance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A server that stops answers no SQL. So the stop learns before its signal who replicates, and who
// makes no progress. Clients still work meanwhile.

const (
	askPatience = 3 * time.Second // for all of that
	silentAfter = time.Second     // a receiver that lacks WAL and takes none for so long is silent
)

// receiver is one row of pg_stat_replication. Its positions are 0 until it has reported them.
type receiver struct {
	process.Client
	member, heir bool
	write, flush postgres.LSN
}

// replication is the end of the server's WAL and its receivers at one moment.
type replication struct {
	end       postgres.LSN
	receivers map[int]receiver // by the pid of their WAL sender
}

const replicationQuery = `SELECT pid, application_name, usename, coalesce(host(client_addr), 'a local socket'),
	coalesce(write_lsn, '0/0'), coalesce(flush_lsn, '0/0'),
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END
FROM pg_stat_replication`

func readReplication(ctx context.Context, conn postgres.Conn, t postgres.Task) (replication, error) {
	rows, err := conn.Query(ctx, replicationQuery)
	if err != nil {
		return replication{}, fmt.Errorf("read pg_stat_replication: %w", err)
	}
	all := replication{receivers: map[int]receiver{}}
	for _, cols := range rows {
		row := &answer.Row{Cols: cols}
		pid, name := row.Int(), row.Text()
		named := func(member string) bool { return postgres.IsApplicationOf(name, member) }
		r := receiver{member: slices.ContainsFunc(t.Receivers, named), heir: slices.ContainsFunc(t.Heirs, named)}
		r.Application, r.Text = name, fmt.Sprintf("%s (user %s, from %s)", name, row.Text(), row.Text())
		r.write, r.flush, all.end = row.LSN(), row.LSN(), row.LSN()
		all.receivers[pid] = r
	}
	return all, nil
}

// bestHeir is the heir with the most WAL; its pid is 0 if no heir is connected.
func (now replication) bestHeir() (pid int, best receiver) {
	for _, p := range slices.Sorted(maps.Keys(now.receivers)) {
		if r := now.receivers[p]; r.heir && (pid == 0 || r.flush > best.flush) {
			pid, best = p, r
		}
	}
	return pid, best
}

// standing lists the members that lacked WAL at first, and have taken none since.
func (now replication) standing(first replication) (pids []int) {
	for pid, r := range now.receivers {
		was, ok := first.receivers[pid]
		if ok && r.member && r.flush != 0 && r.flush < first.end && r.flush == was.flush && r.write == was.write {
			pids = append(pids, pid)
		}
	}
	return pids
}

// clients says what the stop is to know. A member is silent only if an heir has all the WAL that
// there was at first: otherwise it may be the best copy there is.
func (now replication) clients(first replication) map[int]process.Client {
	favourite, heir := now.bestHeir()
	standing := now.standing(first)
	known := map[int]process.Client{}
	for pid, r := range now.receivers {
		r.Favourite = pid == favourite
		r.Silent = heir.flush >= first.end && slices.Contains(standing, pid)
		known[pid] = r.Client
	}
	return known
}

// knowClients asks who replicates. It is done before a planned stop only: another has no time for
// it. If the server does not say, the stop treats each client as a member.
func (i *Instance) knowClients(ctx context.Context, t postgres.Task) map[int]process.Client {
	if t.Patience == 0 || !t.By.IsZero() && len(t.Heirs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(askPatience, i.timeLeft(ctx, t)/2))
	defer cancel()
	conn, err := i.door.Connect(ctx, session.Short)
	if err != nil {
		return nil
	}
	defer answer.Close(conn)
	first, err := readReplication(ctx, conn, t)
	if err != nil {
		return nil
	}
	now, end := first, time.Now().Add(silentAfter)
	for look := (proc.Pace{Next: time.Millisecond, Limit: 20 * time.Millisecond}); ; {
		favourite, heir := now.bestHeir()
		proven := time.Now().After(end) && heir.flush >= first.end
		if proven || favourite == 0 || len(now.receivers) == 1 || len(now.standing(first)) == 0 {
			return now.clients(first)
		}
		look.Wait(ctx, nil)
		next, err := readReplication(ctx, conn, t)
		if err != nil {
			return now.clients(replication{}) // nobody is proven to be silent
		}
		now = next
	}
}
