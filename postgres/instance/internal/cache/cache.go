// Package cache lists the pages in a server's shared buffers with pg_buffercache, and loads such a
// list into a standby's with pg_prewarm. It creates neither extension.
package cache

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Cache is the shared buffers of the local server.
type Cache struct {
	LocalConn *session.LocalConn

	loading sync.Mutex // a client of the API must not take more than one connection
}

const (
	// maxBlocks is the most pages of a postgres.CachedFile. They are loaded by one statement, whose
	// lock and snapshot may hold a standby's replay back.
	maxBlocks = 512
	// stallTimeout ends a statement. A disk that needs 20 ms for a page is still in time.
	stallTimeout = 15 * time.Second
)

// extension is what a database says about one of the two extensions, and about its server.
type extension struct {
	schema     string // quoted; empty if the extension cannot be used
	problem    string // why not
	buffers    int64
	inRecovery bool
}

// findExtension looks an extension up. The agent is a superuser, and calls it by name. The owner of
// its schema could put another function under that name, so that has to be a superuser too.
func findExtension(ctx context.Context, conn postgres.Conn, name string) (extension, error) {
	rows, err := conn.Query(ctx, `SELECT s.setting, pg_is_in_recovery(), quote_ident(n.nspname), r.rolsuper
		FROM pg_settings s
		JOIN pg_database d ON d.datname = current_database()
		LEFT JOIN pg_extension e ON e.extname = `+postgres.QuoteLiteral(name)+`
		LEFT JOIN pg_namespace n ON n.oid = e.extnamespace
		LEFT JOIN pg_roles r
			ON r.oid = CASE n.nspowner WHEN 'pg_database_owner'::regrole THEN d.datdba ELSE n.nspowner END
		WHERE s.name = 'shared_buffers'`)
	if err == nil && len(rows) != 1 {
		err = fmt.Errorf("got %d rows", len(rows))
	}
	if err != nil {
		return extension{}, fmt.Errorf("look for %s: %w", name, err)
	}
	r := &sqlresult.Row{Cols: rows[0]}
	e := extension{buffers: int64(r.Int()), inRecovery: r.Bool()}
	switch schema, isTrusted := r.Text(), r.Bool(); {
	case schema == "":
		e.problem = "it lacks the extension " + name
	case !isTrusted:
		e.problem = fmt.Sprintf("its %s is in a schema that no superuser owns "+
			"(hint: ALTER EXTENSION %[1]s SET SCHEMA pg_catalog)", name)
	default:
		e.schema = schema
	}
	return e, r.Err
}
