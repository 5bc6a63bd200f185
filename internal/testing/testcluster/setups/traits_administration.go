//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/finding"
)

// administrationTraits are things that administrators and their tools do to running servers.
func administrationTraits() []Trait {
	noPromotion := map[string]string{"standby-cluster": "it is about a promotion"}
	return []Trait{
		{
			Name:  "backup-running",
			About: "the primary is in backup mode during each operation",
			Apply: applyRunningBackup,
		},
		{
			Name: "replay-paused", About: "the standbys' replay is paused when the leader goes",
			Choice: "reason why the replay stands still", excludes: noPromotion, Apply: applyPausedReplay,
		},
		{
			Name: "replay-blocked", About: "a query blocks the standbys' replay when the leader goes",
			Choice: "reason why the replay stands still", excludes: noPromotion, Apply: applyBlockedReplay,
		},
		{
			Name:  "rewind-role",
			About: "pg_rewind has a role of its own, with a statement_timeout",
			Apply: applyRewindRole,
		},
		{
			Name: "connections-full", About: "an application takes all connections that it can get",
			excludes: map[string]string{"rewind-role": "that role gets no connection on a full server"},
			Apply:    applyFullConnections,
		},
		{
			Name: "connections-lowered", About: "the rolling restart lowers max_connections",
			excludes: map[string]string{
				"delayed":         "it keeps the larger value until it has replayed the change",
				"standby-cluster": "no member may have less than the source",
			},
			Apply: applyLoweredConnections,
		},
		{Name: "pg-stat-statements", About: "the extension is loaded", Apply: applyStatementStatistics},
	}
}

// applyLoweredConnections starts with more connections than the rolling restart sets.
// Report: https://github.com/patroni/patroni/issues/633
func applyLoweredConnections(s *Setup) {
	s.setParameter("max_connections", 150)
	// A copy from a backup that is older than the change can start only with the larger value.
	// list says that a restart is pending, and the operator makes it.
	s.eachOperation(nil, func(ctx context.Context) error {
		m := s.Turn.cloned
		if m == nil || s.Turn.Number == 1 {
			return nil
		}
		if err := s.awaitHealed(ctx); err != nil {
			return err
		}
		want, err := s.Turn.Leader.QueryValue(ctx, "show max_connections")
		if err != nil || m.ExpectValue(ctx, want, "show max_connections") == nil {
			return err
		}
		s.Turn.allowedStarts[m]++
		_, err = s.RunCtl(ctx, "restart", s.Scope, m.Name, "--pending", "--force")
		return err
	})
}

// heldSessions are the connections that a trait holds during an operation.
type heldSessions []*pgx.Conn

func newHeldSessions(s *Setup) *heldSessions {
	held := &heldSessions{}
	s.CleanUp = append(s.CleanUp, held.close)
	return held
}

// open runs statements in a new session, which stays.
func (held *heldSessions) open(ctx context.Context, m *Member, statements string) error {
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	conn, err := m.connect(ctx)
	if err != nil {
		return err
	}
	*held = append(*held, conn)
	_, err = conn.Exec(ctx, statements)
	return err
}

func (held *heldSessions) close() {
	for _, conn := range *held {
		_ = conn.Close(context.Background()) // the operation may have ended the session
	}
	*held = nil
}

func (held *heldSessions) end(context.Context) error {
	held.close()
	return nil
}

// applyRunningBackup is exclusive on PostgreSQL 14, where a crash then leaves a backup_label
// behind.
// Report: https://github.com/patroni/patroni/issues/2254
func applyRunningBackup(s *Setup) {
	// The start of a backup ends the WAL segment. Until its padding has arrived, a standby lags by
	// more than maximum_lag_on_failover, and a switchover to it is refused.
	defer s.eachOperation(s.awaitStreaming, nil)
	if s.Postgres.Major >= 15 {
		held := newHeldSessions(s)
		s.eachOperation(func(ctx context.Context) error {
			return held.open(ctx, s.Primary(), "select pg_backup_start('nightly', true)")
		}, held.end)
		return
	}
	s.eachOperation(func(ctx context.Context) error {
		return s.Primary().Execute(ctx, "select pg_start_backup('nightly', true)")
	}, func(ctx context.Context) error {
		return s.Await(ctx, "the backup to end", func(ctx context.Context) error {
			return s.Primary().Execute(ctx, "select pg_stop_backup(true, false) where pg_is_in_backup()")
		})
	})
}

// failoverCandidates lists the standbys that may lead, if the operation takes the leader away.
func (s *Setup) failoverCandidates() (standbys []*Member) {
	for _, m := range s.Members {
		if (s.Turn.Operation == "stop" || s.Turn.Operation == "lost-host") && m != s.Turn.firstLeader && m.mayLead() {
			standbys = append(standbys, m)
		}
	}
	return standbys
}

// applyPausedReplay is what people do for a snapshot of the file system.
// Report: https://github.com/patroni/patroni/issues/1691
func applyPausedReplay(s *Setup) {
	onStandbys := func(statement string) Step {
		return func(ctx context.Context) error {
			for _, m := range s.failoverCandidates() {
				err := s.Await(ctx, m.Name+" to answer", func(ctx context.Context) error {
					return m.Execute(ctx, statement)
				})
				if err != nil {
					return err
				}
			}
			return nil
		}
	}
	// Other traits wait for the replay, so it is paused after their steps and resumed before them.
	s.eachOperation(onStandbys("select pg_wal_replay_pause()"), nil)
	s.around = slices.Insert(s.around, 0, aroundOperation{
		after: onStandbys("select pg_wal_replay_resume() where pg_is_in_recovery()"),
	})
}

// applyBlockedReplay lets queries on standbys take any time, as people do for pg_dump.
// Report: https://github.com/cityofaustin/atd-data-tech/issues/11380
func applyBlockedReplay(s *Setup) {
	s.setParameter("max_standby_streaming_delay", -1)
	s.setParameter("max_standby_archive_delay", -1)
	s.atStart(func(ctx context.Context) error { return s.Primary().Execute(ctx, "create table dumped ()") })
	held := newHeldSessions(s)
	s.eachOperation(func(ctx context.Context) error {
		for _, m := range s.failoverCandidates() {
			if err := held.open(ctx, m, "begin; select from dumped"); err != nil {
				return err
			}
		}
		return s.Primary().Execute(ctx, "truncate dumped")
	}, held.end)
	s.allowWarning("event=sessions-ended")
}

// applyRewindRole has only the grants that the agent gives it, and a timeout that no statement can
// meet. Reports: https://github.com/patroni/patroni/issues/3685,
// https://github.com/patroni/patroni/pull/1155
func applyRewindRole(s *Setup) {
	const role = "rewinder"
	s.EachHost(func(m *Member) error {
		m.Set("postgresql.authentication.rewind", map[string]any{"username": role, "password": "rewind-secret"})
		if users, err := os.ReadFile(filepath.Join(m.Dir, "users.conf")); err == nil { // of hba-includes
			if _, err := m.WriteFile("users.conf", string(users)+role+"\n"); err != nil {
				return err
			}
		}
		if s.loginOptions == "" {
			return nil
		}
		return m.logInWithTLS("rewind", role)
	})
	s.atStart(func(ctx context.Context) error {
		return s.Primary().Execute(ctx, "alter role "+role+" set statement_timeout = 1")
	})
}

// applyFullConnections reserves most connections for superusers, so that a few sessions fill the
// rest.
// Report: https://github.com/sorintlab/stolon/issues/691
func applyFullConnections(s *Setup) {
	s.setParameter("superuser_reserved_connections", 80)
	s.allowLogged(finding.ConnectionsFull)
	s.atStart(func(ctx context.Context) error { return s.Primary().Execute(ctx, "create role application login") })
	s.atStart(s.awaitStreaming) // a standby leader needs the role too
	held := newHeldSessions(s)
	s.eachOperation(func(ctx context.Context) error { return held.fill(ctx, s.Turn.Leader) }, held.end)
}

// fill connects as the application until the server refuses it.
func (held *heldSessions) fill(ctx context.Context, m *Member) error {
	const tooManyConnections = "53300"
	ctx, cancel := m.Setup.WithTimeout(ctx)
	defer cancel()
	for {
		conn, err := pgx.Connect(ctx,
			fmt.Sprintf("host=%s port=%d user=application dbname=postgres", m.SocketDir, m.PGPort))
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == tooManyConnections {
			return nil
		}
		if err != nil {
			return err
		}
		*held = append(*held, conn)
	}
}

// applyStatementStatistics demands that the extension does not track the agent's queries. Each
// tracked one waits while the extension rewrites its file of texts, which may take many seconds.
// Report: https://github.com/patroni/patroni/issues/3646
func applyStatementStatistics(s *Setup) {
	s.setParameter("shared_preload_libraries", "pg_stat_statements")
	s.atStart(func(ctx context.Context) error {
		return s.Primary().Execute(ctx, "create extension pg_stat_statements")
	})
	if s.predecessor != nil { // its queries stay in the statistics
		return
	}
	s.check(Healed, "the agent's queries to bypass pg_stat_statements", func(ctx context.Context) error {
		return s.Turn.Leader.ExpectValue(ctx, "0",
			"select count(*) from pg_stat_statements where strpos(query, 'pg_control_recovery') > 0")
	})
}
