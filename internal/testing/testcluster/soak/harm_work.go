//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// work is what a DBA or an application does. Its failure is harm.
type work struct {
	entry
	run func(*scene, context.Context) error
	// locksCatalogs says that it can block the cluster, if its commit waits for a standby.
	locksCatalogs bool
}

// outage is what the work adds to that of a disturbance: the agent terminates a command only after
// 10 s, and then has to connect again.
func (w work) outage(c *cluster) time.Duration {
	if w.locksCatalogs && c.Synchronous {
		return 15 * time.Second
	}
	return 0
}

func everydayWork() []work {
	of := func(name string, run func(*scene, context.Context) error) work {
		return work{entry: entry{name: name}, run: run}
	}
	return []work{
		// Its last command gives its commit the process title of a maintenance command.
		of("migration", repeating(`drop table if exists dba.paid; create table dba.paid (id int primary key);
			insert into dba.paid select id from dba.items; alter table dba.paid add at timestamptz default now();
			reindex table dba.paid`)),
		of("vacuum-full", repeating("vacuum full dba.items")),
		of("reindex-concurrently", (*scene).reindexBehindReport),
		of("reindex-schema", repeating("reindex schema dba", "reindex schema concurrently dba")),
		{entry{name: "reindex-database"}, repeating("reindex database postgres"), true},
		vacuumCatalog,
		of("slow-copy", (*scene).copySlowly),
		of("dump", (*scene).dumpSlowly),
		of("standby-report", (*scene).reportOnStandby),
		of("standby-backup", (*scene).backUpStandby),
		of("log-rotation", (*scene).rotateLogs),
	}
}

var vacuumCatalog = work{entry{name: "vacuum-catalog"}, repeating("vacuum full pg_class"), true}

var workSchema = []string{
	"drop schema if exists dba cascade", "create schema dba",
	"create table dba.items (id int primary key, name text)", "create index on dba.items (name)",
	"insert into dba.items select i, md5(i::text) from generate_series(1, 1000) i",
	// It is small on disk, and its dump fills the buffers of all sockets on the way.
	"create table dba.scans as select repeat('x', 1 << 20) as body from generate_series(1, 40)",
}

// slowWork is how long the work takes that has a length of its own. It outlasts an absence.
const slowWork = absence + 10*time.Second

var errSessionClosed = errors.New("the session was closed")

// session runs do with a connection through HAProxy.
func (s *scene) session(ctx context.Context, m *member, do func(*pgx.Conn) error) error {
	port := standbysPort
	if m == s.primary {
		port = proxyPort
	}
	conn, err := s.connectTo(ctx, m, port)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if err = do(conn); err != nil && conn.IsClosed() && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", errSessionClosed, err)
	}
	return err
}

// execute repeats a statement that has lost a deadlock, which is PostgreSQL's own decision.
func execute(ctx context.Context, conn *pgx.Conn, statements ...string) error {
	const deadlockDetected = "40P01"
	for len(statements) > 0 {
		_, err := conn.Exec(ctx, statements[0])
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == deadlockDetected {
			continue
		} else if err != nil {
			return fmt.Errorf("%.40q: %w", statements[0], err)
		}
		statements = statements[1:]
	}
	return nil
}

// repeating runs the statements again and again, so that one of them meets the disturbance.
func repeating(statements ...string) func(*scene, context.Context) error {
	return func(s *scene, ctx context.Context) error {
		return s.session(ctx, s.primary, func(conn *pgx.Conn) error {
			for close(s.isUnderWay); ; {
				select {
				case <-s.isOver:
					return nil
				case <-time.After(choreInterval):
				}
				if err := execute(ctx, conn, statements...); err != nil {
					return err
				}
			}
		})
	}
}

// reindexBehindReport lets REINDEX CONCURRENTLY wait for the snapshot of a report.
func (s *scene) reindexBehindReport(ctx context.Context) error {
	return s.session(ctx, s.primary, func(report *pgx.Conn) error {
		if err := execute(ctx, report, "begin isolation level repeatable read; table dba.items"); err != nil {
			return err
		}
		reindexed := make(chan error, 1)
		go func() {
			reindexed <- s.session(ctx, s.primary, func(conn *pgx.Conn) error {
				return execute(ctx, conn, "reindex table concurrently dba.items")
			})
		}()
		err := s.beginWhen(ctx, s.primary, "pg_stat_progress_create_index where phase ~ 'waiting for old snapshots'")
		if err == nil {
			<-s.isOver
		}
		return errors.Join(err, execute(ctx, report, "commit"), <-reindexed)
	})
}

// beginWhen lets the disturbance begin as soon as a view of m has a row.
func (s *scene) beginWhen(ctx context.Context, m *member, view string) error {
	err := s.Await(ctx, "the work to be under way", func(ctx context.Context) error {
		return m.ExpectValue(ctx, "true", "select exists (select from %s)", view)
	})
	if err == nil {
		close(s.isUnderWay)
	}
	return err
}

// whileRunning is beginWhen for work that blocks.
func (s *scene) whileRunning(ctx context.Context, m *member, view string, do step) error {
	defer inBackground(ctx, func(ctx context.Context) {
		if err := s.beginWhen(ctx, m, view); err != nil { // the scene fails, as nothing is under way
			s.logf("%v", err)
		}
	})()
	return do(ctx)
}

// copySlowly sends rows much faster than the server takes them, so that its TCP window stays shut.
func (s *scene) copySlowly(ctx context.Context) error {
	const table = `create table dba.import (body text);
		create function dba.examine() returns trigger language plpgsql as $$ begin
			if clock_timestamp() > statement_timestamp() + interval '%v' then return null; end if;
			perform pg_sleep(0.2); return new; end $$;
		create trigger examine before insert on dba.import for each row execute function dba.examine()`
	rows := strings.NewReader(strings.Repeat(strings.Repeat("x", 99)+"\n", 200_000))
	return s.session(ctx, s.primary, func(conn *pgx.Conn) error {
		if err := execute(ctx, conn, fmt.Sprintf(table, slowWork)); err != nil {
			return err
		}
		return s.whileRunning(ctx, s.primary, "pg_stat_progress_copy", func(ctx context.Context) error {
			if _, err := conn.PgConn().CopyFrom(ctx, rows, "copy dba.import from stdin"); err != nil {
				return fmt.Errorf("COPY: %w", err)
			}
			return nil
		})
	})
}

// dumpSlowly writes to a pipe that nobody reads for a while.
func (s *scene) dumpSlowly(ctx context.Context) error {
	script := fmt.Sprintf(`set -o pipefail; "$@" | { sleep %.0f; wc -c; }`, slowWork.Seconds())
	server := fmt.Sprintf("host=%s port=%d user=postgres password=%s", s.Address, proxyPort, s.Password)
	return s.whileRunning(ctx, s.primary, "pg_stat_progress_copy where relid = 'dba.scans'::regclass",
		s.command(s.spare, "bash", "-c", script, "bash", s.Postgres.BinDir+"/pg_dump", "--schema=dba", server))
}

// reportOnStandby holds up the replay, until the standby is too far behind for new connections. It
// ends before max_standby_streaming_delay, at which PostgreSQL itself would cancel it.
func (s *scene) reportOnStandby(ctx context.Context) error {
	return s.session(ctx, s.staying, func(report *pgx.Conn) error {
		err := runSteps(ctx, func(ctx context.Context) error { return execute(ctx, report, "begin; table dba.items") },
			func(ctx context.Context) error {
				return s.primary.Execute(ctx, "alter table dba.items add price int",
					"select pg_logical_emit_message(true, 'a batch job', repeat('x', 20 << 20)) is null")
			})
		if err != nil {
			return err
		}
		close(s.isUnderWay)
		return execute(ctx, report, fmt.Sprintf("select pg_sleep(%.0f)", absence.Seconds()), "commit")
	})
}

// backUpStandby connects to the standby itself, as a backup must stay with one server.
func (s *scene) backUpStandby(ctx context.Context) error {
	m, dir := s.staying, s.spare.Machine.Disk.Dir+"/backup"
	size, err := m.QueryValue(ctx, "select (sum(pg_database_size(oid)) / 1024 / %.0f)::int from pg_database",
		slowWork.Seconds())
	if err != nil {
		return err
	}
	server := fmt.Sprintf("host=%s user=replicator password=%s", m.Host,
		setting(s.primary, "postgresql.authentication.replication.password"))
	backUp := s.command(s.spare, s.Postgres.BinDir+"/pg_basebackup", "--dbname", server, "--pgdata", dir,
		"--format=tar", "--checkpoint=fast", "--no-sync", "--max-rate", size)
	err = s.whileRunning(ctx, m, "pg_stat_progress_basebackup where backup_streamed > 0", backUp)
	return errors.Join(err, os.RemoveAll(dir))
}

// rotateLogs does what logrotate does with copytruncate. Then the primary logs more than the 64 MiB
// at which the agent rotates too.
func (s *scene) rotateLogs(ctx context.Context) error {
	const limit = 64 << 20
	const flood = `do $$ begin for i in 1..66 loop raise log '%', repeat('x', 1 << 20); end loop; end $$`
	const copyTruncate = `cp "$0" "$0.1" && truncate -s 0 "$0"`
	for _, m := range s.Members {
		err := s.command(m, "sh", "-c", copyTruncate, m.DataDir+".log")(ctx)
		if err := errors.Join(err, s.judge.files.keep(m.DataDir+".log.1")); err != nil {
			return err
		}
	}
	close(s.isUnderWay)
	log := s.primary.DataDir + ".log"
	if err := s.session(ctx, s.primary, func(conn *pgx.Conn) error { return execute(ctx, conn, flood) }); err != nil {
		return err
	}
	err := s.Await(ctx, "the agent to rotate the log", func(context.Context) error {
		info, err := os.Stat(log)
		if err == nil && info.Size() > limit {
			return fmt.Errorf("it has %d bytes", info.Size())
		}
		return err
	})
	return errors.Join(err, os.RemoveAll(log+".old")) // or the evidence of later failures would have it
}
