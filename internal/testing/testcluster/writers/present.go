//go:build linux

package writers

import (
	"context"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Present reads all rows that node n has.
func Present(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node) (map[Row]bool, error) {
	cfg, err := c.ConnConfig(n, "postgres")
	if err != nil {
		return nil, err
	}
	return PresentAt(ctx, &cfg.Config)
}

// PresentAt reads all rows that a server has.
func PresentAt(ctx context.Context, server *pgconn.Config) (map[Row]bool, error) {
	conn, err := pgconn.ConnectConfig(ctx, server)
	if err != nil {
		return nil, err
	}
	defer closeConn(conn)
	results, err := conn.Exec(ctx, "select writer, n from bench").ReadAll()
	if err != nil {
		return nil, err
	}
	rows := map[Row]bool{}
	for _, r := range results {
		for _, line := range r.Rows {
			writer, err := strconv.Atoi(string(line[0]))
			if err != nil {
				return nil, err
			}
			n, err := strconv.ParseInt(string(line[1]), 10, 64)
			if err != nil {
				return nil, err
			}
			rows[Row{writer, n}] = true
		}
	}
	return rows, nil
}
