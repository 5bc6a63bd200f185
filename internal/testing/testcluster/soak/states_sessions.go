//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// holderName is the application_name of a session that holds a state.
const holderName = "state"

// session holds a state by an open transaction.
type session struct {
	m    *member
	conn *pgx.Conn
}

// begin replaces the session of an earlier attempt.
func (s *session) begin(ctx context.Context, statements ...string) error {
	config, err := s.m.Setup.ConnConfig(s.m.Node, "postgres")
	if err := errors.Join(err, s.end(ctx)); err != nil {
		return err
	}
	config.RuntimeParams["application_name"] = holderName
	if s.conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return err
	}
	_, err = s.conn.Exec(ctx, strings.Join(append([]string{"begin"}, statements...), ";"))
	return err
}

// isOpen also proves that the transaction still has its locks.
func (s *session) isOpen(ctx context.Context) error {
	if err := s.conn.Ping(ctx); err != nil || s.conn.PgConn().TxStatus() != 'T' {
		return errors.Join(fmt.Errorf("the transaction on %s has ended", s.m.Name), err)
	}
	return nil
}

func (s *session) end(ctx context.Context) error {
	if s.conn != nil {
		_ = s.conn.Close(ctx) // the event may have taken its server away
	}
	return nil
}

func (c *cluster) inTransaction(m *member, statements ...string) held {
	s := &session{m: m}
	c.CleanUp = append(c.CleanUp, func() { _ = s.end(context.Background()) }) // it never fails
	begin := func(ctx context.Context) error { return s.begin(ctx, statements...) }
	return held{enter: begin, holds: s.isOpen, leave: s.end}
}

func transactionWith(statements ...string) func(*cluster, *member) held {
	return func(c *cluster, m *member) held { return c.inTransaction(m, statements...) }
}

// catalogStates lock the catalogs that a login or the agent reads. The standbys replay the locks.
func catalogStates() (all []state) {
	// The agent does not end a DBA's open transaction, whose lock can block any client by itself.
	blocksClients := expectation{needsRepair: []string{lostStandby, agentRestart, switchover}, mayRefuse: true}
	for _, catalog := range []string{"pg_authid", "pg_database", "pg_db_role_setting", "pg_class", "pg_proc"} {
		all = append(all, state{
			name: "locked-" + catalog, hold: transactionWith("lock table " + catalog), expectation: blocksClients,
		})
	}
	// A REINDEX ends by itself, or is terminated after 10 s if its commit keeps a standby away.
	const delay = reindexTime + 10*time.Second
	for _, catalog := range []string{"pg_authid", "pg_class"} {
		all = append(all, state{
			name: "reindexing-" + catalog, isBrief: true,
			hold: func(c *cluster, m *member) held { return c.reindexCatalog(m, catalog) },
			expectation: expectation{mayRefuse: true, delays: map[string]time.Duration{
				lostStandby: delay, agentRestart: delay, switchover: delay,
			}},
		})
	}
	return all
}

const reindexTime = 3 * time.Second

// reindexCatalog has its lock when the event comes, and commits a moment later. Only the implicit
// transaction of a single query gives that commit the process title of a REINDEX. The notice proves
// the lock, because no other session could log in to look.
func (c *cluster) reindexCatalog(m *member, catalog string) held {
	query := fmt.Sprintf("lock table %[1]s; do $$begin raise notice 'locked'; perform pg_sleep(%.0[2]f); end$$; "+
		"reindex table %[1]s", catalog, reindexTime.Seconds())
	isLocked, stop := make(chan struct{}, 1), func() {}
	reindex := func(ctx context.Context, conn *pgx.Conn) {
		_, err := conn.Exec(ctx, query)
		c.logf("the REINDEX of %s has ended: %v", catalog, errors.Join(err, conn.Close(ctx)))
	}
	enter := func(ctx context.Context) error {
		config, err := c.ConnConfig(m.Node, "postgres")
		if err != nil {
			return err
		}
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
			if n.Message == "locked" {
				isLocked <- struct{}{}
			}
		}
		conn, err := pgx.ConnectConfig(ctx, config)
		if err == nil {
			stop = inBackground(context.WithoutCancel(ctx), func(ctx context.Context) { reindex(ctx, conn) })
			c.CleanUp = append(c.CleanUp, stop)
		}
		return err
	}
	holds := func(ctx context.Context) error {
		select {
		case <-isLocked:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("%s is not locked: %w", catalog, ctx.Err())
		}
	}
	return held{enter: enter, holds: holds, leave: func(context.Context) error { stop(); return nil }}
}

// fillConnections lets an ordinary role take all connections that are not reserved.
func fillConnections(c *cluster, m *member) held {
	const tooManyConnections = "53300"
	var taken []*pgx.Conn
	take := func(ctx context.Context) error {
		config, err := c.ConnConfig(m.Node, "postgres")
		for err == nil {
			var conn *pgx.Conn
			config.User = "crowd"
			if conn, err = pgx.ConnectConfig(ctx, config); err == nil {
				taken = append(taken, conn)
			}
		}
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == tooManyConnections {
			return nil
		}
		return err
	}
	release := func(ctx context.Context) error {
		for _, conn := range taken {
			_ = conn.Close(ctx) // the event may have taken its server away
		}
		return nil
	}
	create := c.sql("drop role if exists crowd", "create role crowd login password '"+c.Password+"'")
	return held{enter: sequence(release, create), holds: take, leave: release}
}
