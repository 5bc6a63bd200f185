//go:build linux

package testcluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// ConnConfig describes a superuser connection to node n, from the harness's network.
func (c *Cluster) ConnConfig(n *Node, database string) (*pgx.ConnConfig, error) {
	return c.connConfig(fmt.Sprintf("host=%s port=%d dbname=%s sslmode=disable", n.Host, n.PGPort, database), c.Dial)
}

// ConnConfigAt is ConnConfig for an address that is not a node's, such as HAProxy's.
func (c *Cluster) ConnConfigAt(host string, port int, database string) (*pgx.ConnConfig, error) {
	return c.connConfig(fmt.Sprintf("host=%s port=%d dbname=%s sslmode=disable", host, port, database), c.Dial)
}

// ConnConfigInside is ConnConfig for a client on the node's own host, which reaches the server even
// during a Partition.
func (c *Cluster) ConnConfigInside(n *Node, database string) (*pgx.ConnConfig, error) {
	dsn := fmt.Sprintf("host=%s port=%d dbname=%s sslmode=disable", n.Host, n.PGPort, database)
	return c.connConfig(dsn, n.DialInside)
}

func (c *Cluster) connConfig(dsn string, dial dialer) (*pgx.ConnConfig, error) {
	dsn += " user=postgres password='" + c.Password + "' connect_timeout=2" + c.extraConnOptions
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	cfg.ConnectTimeout = cmp.Or(c.ConnectTimeout, cfg.ConnectTimeout)
	cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		return dial(ctx, network, address)
	}
	cfg.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	return cfg, nil
}

// SQL runs one statement on node n over a fresh connection and returns the rows as text.
func (c *Cluster) SQL(ctx context.Context, n *Node, sql string, args ...any) ([][]string, error) {
	cfg, err := c.ConnConfig(n, "postgres")
	if err != nil {
		return nil, err
	}
	return queryText(ctx, cfg, sql, args...)
}

// SQLWithoutTimeout is SQL with no timeout but that of ctx, for a server that must answer.
func (c *Cluster) SQLWithoutTimeout(ctx context.Context, n *Node, sql string, args ...any) ([][]string, error) {
	cfg, err := c.ConnConfig(n, "postgres")
	if err != nil {
		return nil, err
	}
	cfg.ConnectTimeout = 0
	return queryText(ctx, cfg, sql, args...)
}

func queryText(ctx context.Context, cfg *pgx.ConnConfig, sql string, args ...any) ([][]string, error) {
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	rows, err := conn.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var out [][]string
	for rows.Next() {
		values, err := rows.Values()
		if err != nil {
			return nil, err
		}
		line := make([]string, len(values))
		for i, v := range values {
			line[i] = fmt.Sprint(v)
		}
		out = append(out, line)
	}
	return out, rows.Err()
}

// Exec runs statements on the node's server, one by one.
func (n *Node) Exec(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if _, err := n.c.SQL(ctx, n, sql); err != nil {
			return fmt.Errorf("%s: %s: %w", n.Name, sql, err)
		}
	}
	return nil
}

// WaitHealthy waits until a leader accepts writes, and every other node with a running agent
// streams from it and has caught up. It returns the leader.
func (c *Cluster) WaitHealthy(ctx context.Context) (*Node, error) {
	var leader *Node
	err := poll(ctx, 100*time.Millisecond, "a leader and streaming standbys", func() (bool, string) {
		attempt, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		var err error
		if leader, err = c.Leader(attempt); err != nil {
			return false, err.Error()
		}
		if leader == nil {
			return false, "no node answers /primary with 200; " + c.describeMembers(attempt)
		}
		running := 0
		for _, n := range c.Nodes {
			if n.Running() {
				running++
			}
		}
		rows, err := c.SQL(attempt, leader, `select count(*) from pg_stat_replication
			where state = 'streaming' and replay_lsn >= pg_current_wal_lsn() - 1000000
			and not exists (select from pg_replication_slots where slot_type = 'logical' and active_pid = pid)`)
		if err != nil {
			return false, "ask " + leader.Name + ": " + err.Error()
		}
		if rows[0][0] != fmt.Sprint(running-1) {
			return false, fmt.Sprintf("%s of %d standbys stream from %s; %s",
				rows[0][0], running-1, leader.Name, c.describeMembers(attempt))
		}
		return c.membersReportHealthy(attempt, leader, running)
	})
	if err != nil {
		return nil, err
	}
	return leader, nil
}

// membersReportHealthy reports whether GET /cluster also shows a running leader and streaming
// standbys.
func (c *Cluster) membersReportHealthy(ctx context.Context, leader *Node, running int) (bool, string) {
	members, err := c.Members(ctx)
	if err != nil {
		return false, err.Error()
	}
	good := 0
	for _, m := range members {
		switch {
		case m.Name == leader.Name && m.Role == "leader" && m.State == "running":
			good++
		case m.Name != leader.Name && m.Role != "leader" && m.State == "streaming":
			good++
		}
	}
	return good >= running, "members say " + toJSON(members)
}

// ConnConfigAll describes a connection that lists all hosts and picks the one that accepts writes.
func (c *Cluster) ConnConfigAll(database string) (*pgx.ConnConfig, error) {
	var hosts, ports []string
	for _, n := range c.Nodes {
		hosts, ports = append(hosts, n.Host), append(ports, strconv.Itoa(n.PGPort))
	}
	return c.connConfig(fmt.Sprintf("host=%s port=%s dbname=%s sslmode=disable target_session_attrs=read-write",
		strings.Join(hosts, ","), strings.Join(ports, ","), database), c.Dial)
}

// WaitStreaming waits until a server that accepts writes has a streaming standby for each other
// node. It is meant for timing, so it queries the servers and not the agents, and polls often.
func (c *Cluster) WaitStreaming(ctx context.Context) (*Node, error) {
	var leader *Node
	var conn *pgx.Conn
	defer func() {
		if conn != nil {
			_ = conn.Close(context.WithoutCancel(ctx))
		}
	}()
	err := poll(ctx, 10*time.Millisecond, "streaming standbys", func() (bool, string) {
		if conn == nil {
			if leader, conn = c.connectToPrimary(ctx); conn == nil {
				return false, "no server accepts writes"
			}
		}
		var streaming int
		const query = "select count(*) from pg_stat_replication" +
			" where state = 'streaming' and sync_state is not null" +
			" and application_name <> 'pg_basebackup' and replay_lsn is not null"
		err := conn.QueryRow(ctx, query).Scan(&streaming)
		return err == nil && streaming == len(c.Nodes)-1, fmt.Sprintf("%d standbys, %v", streaming, err)
	})
	return leader, err
}

// connectToPrimary connects to a server that is not in recovery. It returns nil if there is none.
func (c *Cluster) connectToPrimary(ctx context.Context) (*Node, *pgx.Conn) {
	for _, n := range c.Nodes {
		if _, ok := n.Postmaster(); !ok {
			continue
		}
		cfg, err := c.ConnConfig(n, "postgres")
		if err != nil {
			continue
		}
		conn, err := pgx.ConnectConfig(ctx, cfg)
		if err != nil {
			continue
		}
		var recovery bool
		if conn.QueryRow(ctx, "select pg_is_in_recovery()").Scan(&recovery) == nil && !recovery {
			return n, conn
		}
		_ = conn.Close(ctx)
	}
	return nil, nil
}
