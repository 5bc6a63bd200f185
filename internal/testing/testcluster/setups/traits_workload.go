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
		{Name: "long-transaction", About: "a transaction is open during each operation", Apply: applyLongTransaction},
		{
			Name:  "prepared",
			About: "a prepared transaction lives through each operation",
			Apply: applyPreparedTransaction,
		},
		{
			Name: "unlogged", About: "an unlogged table", Apply: applyUnloggedTable,
			excludes: map[string]string{"standby-cluster": "no member of a standby cluster can read one"},
		},
		{Name: "alter-system", About: "settings by ALTER SYSTEM, one of which overrides ours", Apply: applyAlterSystem},
		pgBouncerTrait(),
	}
}

func (m *Member) connect(ctx context.Context) (*pgx.Conn, error) {
	config, err := m.Setup.ConnConfig(m.Node, "postgres")
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, config)
}

func applyLongTransaction(s *Setup) {
	var conn *pgx.Conn
	end := func() {
		if conn != nil {
			_ = conn.Close(context.Background()) // the operation may have ended the session
		}
	}
	s.CleanUp = append(s.CleanUp, end)
	begin := func(ctx context.Context) (err error) {
		if conn, err = s.Primary().connect(ctx); err != nil {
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

func applyPreparedTransaction(s *Setup) {
	s.setParameter("max_prepared_transactions", 5)
	prepare := func(ctx context.Context) error {
		ctx, cancel := s.WithTimeout(ctx)
		defer cancel()
		conn, err := s.Primary().connect(ctx)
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
		return s.Primary().Execute(ctx, "commit prepared 'open'")
	}
	s.eachOperation(prepare, commit)
}

// applyUnloggedTable must keep its row unless the primary has crashed or was a standby meanwhile.
func applyUnloggedTable(s *Setup) {
	s.atStart(func(ctx context.Context) error {
		return s.Primary().Execute(ctx, "create unlogged table cache (turn int)")
	})
	var timeline string
	const currentTimeline = "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	s.eachOperation(func(ctx context.Context) (err error) {
		timeline, err = s.Primary().QueryValue(ctx, currentTimeline)
		return errors.Join(err, s.Primary().Execute(ctx, "insert into cache values ("+strconv.Itoa(s.Turn.Number)+")"))
	}, nil)
	s.check(Rows, "the unlogged table to keep its rows", func(ctx context.Context) error {
		if now, err := s.Primary().QueryValue(ctx, currentTimeline); err != nil || now != timeline || s.Turn.crashed {
			return errors.Join(err, s.Primary().Execute(ctx, "select from cache"))
		}
		return s.Primary().ExpectValue(ctx, "1", "select count(*) from cache where turn = %d", s.Turn.Number)
	})
}

func applyAlterSystem(s *Setup) {
	s.atStart(func(ctx context.Context) error {
		for _, m := range s.hosts() {
			if !m.Running() {
				continue
			}
			err := m.Execute(ctx, "alter system set work_mem = '5MB'", "alter system set lock_timeout = '1h'",
				"select pg_reload_conf()")
			if err != nil {
				return err
			}
		}
		return nil
	})
	s.AllowNotice(finding.ConfigNotApplied, "work_mem")
	s.check(Healed, "the settings of ALTER SYSTEM to stay", func(ctx context.Context) error {
		for _, m := range s.Members {
			if err := m.ExpectValue(ctx, "1h", "show lock_timeout"); err != nil {
				return err
			}
		}
		return nil
	})
}
