package cache

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// listQuery puts the pages in a cursor, so that the agent holds only a part of a large list. WITH
// HOLD keeps no transaction open. Pages that the server would evict next are left out. The shared
// catalogs are in no database, and can be loaded through any.
const listQuery = `SET statement_timeout = %d;
	DECLARE pages NO SCROLL CURSOR WITH HOLD FOR
	SELECT coalesce(d.datname, current_database()), sum(count(*)) OVER (), reltablespace, relfilenode,
		relforknumber, usagecount, json_agg(relblocknumber ORDER BY relblocknumber)
	FROM (SELECT *, (row_number() OVER (
			PARTITION BY usagecount, reldatabase, reltablespace, relfilenode, relforknumber
			ORDER BY relblocknumber) - 1) / %d AS part
		FROM %s.pg_buffercache WHERE usagecount > 0 AND relforknumber <= 2) b
	LEFT JOIN pg_database d ON d.oid = reldatabase
	WHERE reldatabase = 0 OR d.datallowconn AND NOT d.datistemplate
	GROUP BY usagecount, d.datname, reltablespace, relfilenode, relforknumber, part
	ORDER BY usagecount DESC, 1, reltablespace, relfilenode, relforknumber, part`

// listTimePerBuffer is added to stallTimeout for the list, which shows no progress.
const listTimePerBuffer = 50 * time.Microsecond

// List calls each with the cached pages, the most used first, until it returns false. The error
// wraps errors.ErrUnsupported if no database has pg_buffercache.
func (c *Cache) List(ctx context.Context, each func(postgres.CachedPages) bool) error {
	conn, e, err := c.connectToLister(ctx)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	limit := stallTimeout + time.Duration(e.buffers)*listTimePerBuffer
	err = conn.Exec(ctx, fmt.Sprintf(listQuery, limit.Milliseconds(), maxBlocks, e.schema))
	for err == nil {
		var parts []postgres.CachedPages
		if parts, err = fetch(ctx, conn); err == nil && len(parts) == 0 {
			return nil
		}
		for _, p := range parts {
			if !each(p) {
				return nil
			}
		}
	}
	return fmt.Errorf("read pg_buffercache: %w", err)
}

// fetch reads the next rows of the cursor. As JSON they have less than 1 MB.
func fetch(ctx context.Context, conn postgres.Conn) (parts []postgres.CachedPages, err error) {
	rows, err := conn.Query(ctx, "FETCH 128 FROM pages")
	if err != nil {
		return nil, err
	}
	for _, cols := range rows {
		r := &sqlresult.Row{Cols: cols}
		database, total := r.Text(), int64(r.Int())
		var f postgres.CachedFile
		r.JSON(&f.Tablespace)
		r.JSON(&f.Filenode)
		r.JSON(&f.Fork)
		r.JSON(&f.Usage)
		if r.JSON(&f.Blocks); r.Err != nil {
			return nil, r.Err
		}
		if len(parts) == 0 || parts[len(parts)-1].Database != database {
			parts = append(parts, postgres.CachedPages{Database: database, Total: total})
		}
		last := &parts[len(parts)-1]
		last.Files = append(last.Files, f)
	}
	return parts, nil
}

// maxOtherDatabases is how many databases besides the agent's are searched for pg_buffercache. Each
// hand-over of a cluster without it waits for these logins.
const maxOtherDatabases = 5

// connectToLister connects to a database with pg_buffercache, which shows the pages of all: the
// agent's own, or else one of the busiest.
func (c *Cache) connectToLister(ctx context.Context) (postgres.Conn, extension, error) {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	conn, err := c.LocalConn.Connect(ctx, stallTimeout)
	if err != nil {
		return nil, extension{}, err
	}
	own, err := findExtension(ctx, conn, "pg_buffercache")
	if err == nil && own.schema != "" {
		return conn, own, nil
	}
	defer sqlresult.Close(conn)
	if err != nil {
		return nil, own, err
	}
	others, err := conn.Query(ctx, fmt.Sprintf(`SELECT datname FROM pg_database
		WHERE datallowconn AND NOT datistemplate AND datname <> current_database()
		ORDER BY pg_stat_get_db_blocks_hit(oid) DESC LIMIT %d`, maxOtherDatabases))
	if err != nil {
		return nil, own, fmt.Errorf("list the databases: %w", err)
	}
	for _, row := range others {
		// The agent need not be admitted there. The error below names the remedy.
		if other, err := c.LocalConn.ConnectTo(ctx, *row[0], stallTimeout); err == nil {
			if e, err := findExtension(ctx, other, "pg_buffercache"); err == nil && e.schema != "" {
				return other, e, nil
			}
			sqlresult.Close(other)
		}
	}
	return nil, own, fmt.Errorf("%w in database %s: %s", errors.ErrUnsupported, c.LocalConn.Roles.Database, own.problem)
}
