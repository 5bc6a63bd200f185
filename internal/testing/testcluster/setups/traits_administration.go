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
			apply: applyRunningBackup,
		},
		{
			Name: "replay-paused", About: "the standbys' replay is paused when the leader goes",
			choice: "reason why the replay stands still", excludes: noPromotion, apply: applyPausedReplay,
		},
		{
			Name: "replay-blocked", About: "a query blocks the standbys' replay when the leader goes",
			choice: "reason why the replay stands still", excludes: noPromotion, apply: applyBlockedReplay,
		},
		{
			Name:  "rewind-role",
			About: "pg_rewind has a role of its own, with a statement_timeout",
			apply: applyRewindRole,
		},
		{
			Name: "connections-full", About: "an application takes all connections that it can get",
			excludes: map[string]string{"rewind-role": "that role gets no connection on a full server"},
			apply:    applyFullConnections,
		},
		{
			Name: "connections-lowered", About: "the rolling restart lowers max_connections",
			excludes: map[string]string{
				"delayed":         "it keeps the larger value until it has replayed the change",
				"standby-cluster": "no member may have less than the source",
			},
			apply: applyLoweredConnections,
		},
		{Name: "pg-stat-statements", About: "the extension is loaded", apply: applyStatementStatistics},
	}
}

// applyLoweredConnections starts with more connections than the rolling restart sets.
// Report: https://github.com/patroni/patroni/issues/633
func applyLoweredConnections(s *setup) {
	s.setParameter("max_connections", 150)
	// A copy from a backup that is older than the change can start only with the larger value.
	// list says that a restart is pending, and the operator makes it.
	s.eachOperation(nil, func(ctx context.Context) error {
		m := s.turn.cloned
		if m == nil || s.turn.number == 1 {
			return nil
		}
		if err := s.awaitHealed(ctx); err != nil {
			return err
		}
		want, err := s.turn.leader.queryValue(ctx, "show max_connections")
		if err != nil || m.expectValue(ctx, want, "show max_connections") == nil {
			return err
		}
		s.turn.allowedStarts[m]++
		_, err = s.ctl(ctx, "restart", s.Scope, m.Name, "--pending", "--force")
		return err
	})
}

// heldSessions are the connections that a trait holds during an operation.
type heldSessions []*pgx.Conn

func newHeldSessions(s *setup) *heldSessions {
	held := &heldSessions{}
	s.cleanUp = append(s.cleanUp, held.close)
	return held
}

// open runs statements in a new session, which stays.
func (held *heldSessions) open(ctx context.Context, m *member, statements string) error {
	ctx, cancel := m.s.withTimeout(ctx)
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
func applyRunningBackup(s *setup) {
	// The start of a backup ends the WAL segment. Until its padding has arrived, a standby lags by
	// more than maximum_lag_on_failover, and a switchover to it is refused.
	defer s.eachOperation(s.awaitStreaming, nil)
	if s.postgres.Major >= 15 {
		held := newHeldSessions(s)
		s.eachOperation(func(ctx context.Context) error {
			return held.open(ctx, s.primary(), "select pg_backup_start('nightly', true)")
		}, held.end)
		return
	}
	s.eachOperation(func(ctx context.Context) error {
		return s.primary().exec(ctx, "select pg_start_backup('nightly', true)")
	}, func(ctx context.Context) error {
		return s.await(ctx, "the backup to end", func(ctx context.Context) error {
			return s.primary().exec(ctx, "select pg_stop_backup(true, false) where pg_is_in_backup()")
		})
	})
}

// failoverCandidates lists the standbys that may lead, if the operation takes the leader away.
func (s *setup) failoverCandidates() (standbys []*member) {
	for _, m := range s.members {
		if (s.turn.operation == "stop" || s.turn.operation == "lost-host") && m != s.turn.firstLeader && m.mayLead() {
			standbys = append(standbys, m)
		}
	}
	return standbys
}

// applyPausedReplay is what people do for a snapshot of the file system.
// Report: https://github.com/patroni/patroni/issues/1691
func applyPausedReplay(s *setup) {
	onStandbys := func(statement string) step {
		return func(ctx context.Context) error {
			for _, m := range s.failoverCandidates() {
				err := s.await(ctx, m.Name+" to answer", func(ctx context.Context) error {
					return m.exec(ctx, statement)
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
func applyBlockedReplay(s *setup) {
	s.setParameter("max_standby_streaming_delay", -1)
	s.setParameter("max_standby_archive_delay", -1)
	s.atStart(func(ctx context.Context) error { return s.primary().exec(ctx, "create table dumped ()") })
	held := newHeldSessions(s)
	s.eachOperation(func(ctx context.Context) error {
		for _, m := range s.failoverCandidates() {
			if err := held.open(ctx, m, "begin; select from dumped"); err != nil {
				return err
			}
		}
		return s.primary().exec(ctx, "truncate dumped")
	}, held.end)
	s.allowWarning("event=sessions-ended")
}

// applyRewindRole has only the grants that the agent gives it, and a timeout that no statement can
// meet. Reports: https://github.com/patroni/patroni/issues/3685,
// https://github.com/patroni/patroni/pull/1155
func applyRewindRole(s *setup) {
	const role = "rewinder"
	s.eachHost(func(m *member) error {
		m.set("postgresql.authentication.rewind", map[string]any{"username": role, "password": "rewind-secret"})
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
		return s.primary().exec(ctx, "alter role "+role+" set statement_timeout = 1")
	})
}

// applyFullConnections reserves most connections for superusers, so that a few sessions fill the
// rest.
// Report: https://github.com/sorintlab/stolon/issues/691
func applyFullConnections(s *setup) {
	s.setParameter("superuser_reserved_connections", 80)
	s.allowLogged(finding.ConnectionsFull)
	s.atStart(func(ctx context.Context) error { return s.primary().exec(ctx, "create role application login") })
	s.atStart(s.awaitStreaming) // a standby leader needs the role too
	held := newHeldSessions(s)
	s.eachOperation(func(ctx context.Context) error { return held.fill(ctx, s.turn.leader) }, held.end)
}

// fill connects as the application until the server refuses it.
func (held *heldSessions) fill(ctx context.Context, m *member) error {
	const tooManyConnections = "53300"
	ctx, cancel := m.s.withTimeout(ctx)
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
func applyStatementStatistics(s *setup) {
	s.setParameter("shared_preload_libraries", "pg_stat_statements")
	s.atStart(func(ctx context.Context) error { return s.primary().exec(ctx, "create extension pg_stat_statements") })
	if s.predecessor != nil { // its queries stay in the statistics
		return
	}
	s.check(Healed, "the agent's queries to bypass pg_stat_statements", func(ctx context.Context) error {
		return s.turn.leader.expectValue(ctx, "0",
			"select count(*) from pg_stat_statements where strpos(query, 'pg_control_recovery') > 0")
	})
}
