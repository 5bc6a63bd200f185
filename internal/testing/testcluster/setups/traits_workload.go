//go:build linux

package setups

import (
	"context"
	"errors"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/finding"
)

// workloadTraits are things that applications and administrators do in the database.
func workloadTraits() []Trait {
	return []Trait{
		{Name: "long-transaction", About: "a transaction is open during each operation", apply: applyLongTransaction},
		{
			Name:  "prepared",
			About: "a prepared transaction lives through each operation",
			apply: applyPreparedTransaction,
		},
		{
			Name: "unlogged", About: "an unlogged table", apply: applyUnloggedTable,
			excludes: map[string]string{"standby-cluster": "no member of a standby cluster can read one"},
		},
		{Name: "alter-system", About: "settings by ALTER SYSTEM, one of which overrides ours", apply: applyAlterSystem},
		pgBouncerTrait(),
	}
}

func (m *member) connect(ctx context.Context) (*pgx.Conn, error) {
	config, err := m.s.ConnConfig(m.Node, "postgres")
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, config)
}

func applyLongTransaction(s *setup) {
	var conn *pgx.Conn
	end := func() {
		if conn != nil {
			_ = conn.Close(context.Background()) // the operation may have ended the session
		}
	}
	s.cleanUp = append(s.cleanUp, end)
	begin := func(ctx context.Context) (err error) {
		if conn, err = s.primary().connect(ctx); err != nil {
			return err
		}
		_, err = conn.Exec(ctx, "begin isolation level repeatable read; insert into bench values (-1, 0)")
		return err
	}
	s.eachOperation(begin, func(context.Context) error {
		end()
		return nil
	})
}

func applyPreparedTransaction(s *setup) {
	s.setParameter("max_prepared_transactions", 5)
	prepare := func(ctx context.Context) error {
		ctx, cancel := s.withTimeout(ctx)
		defer cancel()
		conn, err := s.primary().connect(ctx)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		if _, err = conn.Exec(ctx, "begin; insert into bench values (-2, 0); prepare transaction 'open'"); err != nil {
			return err
		}
		return s.awaitStreaming(ctx) // now no failover may lose it
	}
	commit := func(ctx context.Context) error {
		if err := s.awaitCommits(ctx); err != nil {
			return err
		}
		return s.primary().exec(ctx, "commit prepared 'open'")
	}
	s.eachOperation(prepare, commit)
}

// applyUnloggedTable must keep its row unless the primary has crashed or was a standby meanwhile.
func applyUnloggedTable(s *setup) {
	s.atStart(func(ctx context.Context) error {
		return s.primary().exec(ctx, "create unlogged table cache (turn int)")
	})
	var timeline string
	const currentTimeline = "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	s.eachOperation(func(ctx context.Context) (err error) {
		timeline, err = s.primary().queryValue(ctx, currentTimeline)
		return errors.Join(err, s.primary().exec(ctx, "insert into cache values ("+strconv.Itoa(s.turn.number)+")"))
	}, nil)
	s.check(Rows, "the unlogged table to keep its rows", func(ctx context.Context) error {
		if now, err := s.primary().queryValue(ctx, currentTimeline); err != nil || now != timeline || s.turn.crashed {
			return errors.Join(err, s.primary().exec(ctx, "select from cache"))
		}
		return s.primary().expectValue(ctx, "1", "select count(*) from cache where turn = %d", s.turn.number)
	})
}

func applyAlterSystem(s *setup) {
	s.atStart(func(ctx context.Context) error {
		for _, m := range s.hosts() {
			if !m.Running() {
				continue
			}
			err := m.exec(ctx, "alter system set work_mem = '5MB'", "alter system set lock_timeout = '1h'",
				"select pg_reload_conf()")
			if err != nil {
				return err
			}
		}
		return nil
	})
	s.allowNotice(finding.ConfigNotApplied, "work_mem")
	s.check(Healed, "the settings of ALTER SYSTEM to stay", func(ctx context.Context) error {
		for _, m := range s.members {
			if err := m.expectValue(ctx, "1h", "show lock_timeout"); err != nil {
				return err
			}
		}
		return nil
	})
}
