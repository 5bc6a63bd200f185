package cache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// loadQuery reads each page as often as its usage count says. In a full cache a page that was read
// once would be evicted by the next ones, before those that the standby has used long ago. The
// relation may have been dropped or truncated. lock_timeout leaves one out that the replay has
// locked.
const loadQuery = `SET lock_timeout = '10ms';
	WITH r AS MATERIALIZED (
		SELECT rel, pg_relation_size(rel, '%[2]s') / current_setting('block_size')::int8 AS size
		FROM pg_filenode_relation('%[3]d', '%[4]d') rel)
	SELECT coalesce(sum(%[1]s.pg_prewarm(rel, 'buffer'::text, '%[2]s'::text, b.low, least(b.high, size - 1))),
		0)::int8 / %[5]d
	FROM r, unnest(%[6]s) b(low, high), generate_series(1, %[5]d) WHERE b.low < size`

var forks = []string{"main", "fsm", "vm"}

const (
	maxUsage = 5
	// loadTime is how long one call works, so that its caller can tell slow work from a stall.
	loadTime = time.Second
)

// Load reads the first of these pages into the cache of a standby, for about a second.
func (c *Cache) Load(ctx context.Context, pages postgres.CachedPages) (postgres.Warmed, error) {
	if err := check(pages); err != nil {
		return postgres.Warmed{}, err
	}
	if !c.loading.TryLock() {
		return postgres.Warmed{}, errors.New("other pages are being loaded")
	}
	defer c.loading.Unlock()
	conn, err := c.LocalConn.ConnectTo(ctx, pages.Database, stallTimeout)
	if sqlresult.Code(err) != "" { // as by pg_hba.conf: other databases may admit the agent
		return postgres.Warmed{Problem: err.Error()}, nil
	} else if err != nil {
		return postgres.Warmed{}, err
	}
	defer sqlresult.Close(conn)
	e, err := findExtension(ctx, conn, "pg_prewarm")
	switch {
	case err != nil:
		return postgres.Warmed{}, err
	case !e.inRecovery:
		return postgres.Warmed{}, errors.New("the server is no standby")
	case e.schema == "":
		return postgres.Warmed{Buffers: e.buffers, Problem: e.problem}, nil
	}
	return loadFiles(ctx, conn, e, pages.Files)
}

func loadFiles(
	ctx context.Context, conn postgres.Conn, e extension, files []postgres.CachedFile,
) (postgres.Warmed, error) {
	w, began := postgres.Warmed{Buffers: e.buffers}, time.Now()
	for _, f := range files {
		rows, err := conn.Query(ctx,
			fmt.Sprintf(loadQuery, e.schema, forks[f.Fork], f.Tablespace, f.Filenode, f.Usage, ranges(f.Blocks)))
		switch code := sqlresult.Code(err); {
		case err == nil:
			w.Pages += int64((&sqlresult.Row{Cols: rows[0]}).Int())
		case code == "" || code == postgres.CodeQueryCanceled:
			return w, fmt.Errorf("run pg_prewarm: %w", err)
		default: // a lock, or a conflict with the replay
			w.Problem = cmp.Or(w.Problem, err.Error())
		}
		// After an error the session may have ended.
		if w.Files++; err != nil || w.Pages >= w.Buffers || time.Since(began) >= loadTime {
			break
		}
	}
	return w, nil
}

// check refuses what List does not produce: the pages come over the network.
func check(pages postgres.CachedPages) error {
	if pages.Database == "" {
		return errors.New("no database is named")
	}
	for _, f := range pages.Files {
		if int(f.Fork) >= len(forks) || f.Usage < 1 || f.Usage > maxUsage ||
			len(f.Blocks) == 0 || len(f.Blocks) > maxBlocks {
			return fmt.Errorf("file %d has an invalid fork, usage count or number of blocks", f.Filenode)
		}
	}
	return nil
}

// ranges formats the runs of adjacent blocks as two arrays: their first blocks, and their last.
func ranges(blocks []uint32) string {
	var low, high []string
	for i, b := range blocks {
		if i == 0 || int64(blocks[i-1])+1 != int64(b) {
			low = append(low, fmt.Sprint(b))
		}
		if i+1 == len(blocks) || int64(b)+1 != int64(blocks[i+1]) {
			high = append(high, fmt.Sprint(b))
		}
	}
	return fmt.Sprintf("'{%s}'::int8[], '{%s}'::int8[]", strings.Join(low, ","), strings.Join(high, ","))
}
