package pgupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// facts are what a check reads from the running server.
type facts struct {
	IsStandby bool
	Superuser string // who ran initdb
	Locks     int    // how many tables can be locked at once
	// Template is a row of pg_database, whose columns depend on the version.
	Template struct {
		Datcollate, Datctype                                 string
		Datlocprovider, Daticulocale, Datlocale, Daticurules string
	}
	Encoding string
	Slots    []slot
	// Preloaded are lists of the libraries that sessions or the archiver load.
	Preloaded     []string
	Subscriptions []string
	TLSFiles      map[string]string // by parameter
	MayPrepare    bool
	Origins       int // that the subscriptions and extensions use for replication
	MaxSlots      int
}

type slot struct {
	Name, Plugin string // a physical slot has no plugin
	IsActive     bool
	Application  string // of its consumer
}

// factsQuery reads template1 for PostgreSQL 15, whose pg_upgrade compares that with the new one.
// Later ones copy the locale of template0.
const factsQuery = `SELECT json_build_object(
	'IsStandby', pg_is_in_recovery(),
	'Superuser', (SELECT rolname FROM pg_roles WHERE oid = 10),
	'Locks', current_setting('max_locks_per_transaction')::bigint *
		(current_setting('max_connections')::int + current_setting('max_prepared_transactions')::int),
	'Template', to_json(d), 'Encoding', pg_encoding_to_char(encoding),
	'Slots', (SELECT json_agg(json_build_object('Name', slot_name, 'Plugin', plugin, 'IsActive', active,
			'Application', application_name) ORDER BY slot_name)
		FROM pg_replication_slots s LEFT JOIN pg_stat_activity ON pid = active_pid
		WHERE NOT temporary AND to_jsonb(s)->>'synced' IS DISTINCT FROM 'true'),
	'Preloaded', (SELECT json_agg(list) FROM (
		SELECT setting FROM pg_file_settings WHERE name IN ('session_preload_libraries', 'archive_library')
			AND seqno IN (SELECT max(seqno) FROM pg_file_settings GROUP BY name)
		UNION SELECT split_part(s, '=', 2) FROM pg_db_role_setting, unnest(setconfig) s
			WHERE s LIKE 'session\_preload\_libraries=%%') l (list)),
	'Subscriptions', (SELECT json_agg(subname ORDER BY subname) FROM pg_subscription),
	'TLSFiles', (SELECT json_object_agg(name, setting) FROM pg_settings
		WHERE name ~ '^ssl_.*_(file|dir)$' AND setting <> ''),
	'Origins', (SELECT count(*) FROM pg_replication_origin),
	'MaxSlots', current_setting('max_replication_slots')::int,
	'MayPrepare', current_setting('max_prepared_transactions') <> '0')
FROM pg_database d WHERE datname IN ('template0', '%s') ORDER BY datname DESC LIMIT 1`

// database is what a check reads from each database.
type database struct {
	Name              string
	Tables, Relations int
	CatalogBytes      int64
	Libraries         []string          // of functions in C
	Extensions        map[string]string // their versions
	Dictionaries      []string          // the options of those for text search
}

const databaseQuery = `SELECT json_build_object(
	'Tables', count(*) FILTER (WHERE oid >= 16384 AND relkind IN ('r', 'p')),
	'Relations', count(*) FILTER (WHERE oid >= 16384 AND relkind IN ('r', 'i', 'S', 't', 'm')),
	'CatalogBytes', sum(pg_total_relation_size(oid))
		FILTER (WHERE oid < 16384 AND relkind = 'r' AND relname <> 'pg_largeobject'),
	'Libraries', (SELECT json_agg(DISTINCT probin) FROM pg_proc WHERE oid >= 16384 AND prolang = 13),
	'Dictionaries', (SELECT json_agg(format('TEMPLATE = %I, %s', tmplname, dictinitoption))
		FROM pg_ts_dict d JOIN pg_ts_template t ON t.oid = dicttemplate
		WHERE d.oid >= 16384 AND t.oid < 16384 AND dictinitoption <> ''),
	'Extensions', (SELECT json_object_agg(extname, extversion) FROM pg_extension))
FROM pg_class WHERE relpersistence <> 't'`

// readFacts queries the member's server.
func (c *check) readFacts(ctx context.Context) error {
	template := "template0"
	if c.Major == 15 {
		template = "template1"
	}
	conn, err := c.LocalConn.ConnectRaw(ctx)
	if err != nil {
		return err
	}
	if err := queryOnce(ctx, conn, fmt.Sprintf(factsQuery, template), &c.facts); err != nil {
		return fmt.Errorf("read the server's settings: %w", err)
	}
	names, err := c.LocalConn.Databases(ctx)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "template0" })
	c.databases = make([]database, len(names))
	for n, name := range names {
		if c.databases[n].Name = name; strings.ContainsAny(name, "\r\n") {
			c.refuse("rename it", "pg_upgrade fails at the line break in the name of the database %q", name)
		}
		conn, err := c.LocalConn.ConnectTo(ctx, name, session.NoTimeout)
		if err != nil {
			return fmt.Errorf("%w (hint: pg_hba.conf must let %s into each database)", err, c.Roles.Superuser.Username)
		}
		if err := queryOnce(ctx, conn, databaseQuery, &c.databases[n]); err != nil {
			return fmt.Errorf("read the catalog of the database %s: %w", name, err)
		}
	}
	c.control, err = c.Data.ReadControl(ctx)
	return err
}

// queryOnce reads a JSON value, and closes the connection.
func queryOnce[T facts | database](ctx context.Context, conn postgres.Conn, query string, into *T) error {
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx, query)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return errors.New("the database template0 is missing")
	}
	row := sqlresult.Row{Cols: rows[0]}
	row.JSON(into)
	return row.Err
}

// initdb creates a cluster of the new version that matches the old one.
func (c *check) initdb(ctx context.Context, folder string) error {
	t := c.facts.Template
	args := []string{
		"--pgdata=" + c.file(folder), "--no-sync", "--auth=reject", "--username=" + c.facts.Superuser,
		"--encoding=" + c.facts.Encoding, "--lc-collate=" + t.Datcollate, "--lc-ctype=" + t.Datctype,
		"--wal-segsize=" + strconv.Itoa(c.control.WALSegmentSize>>20),
	}
	switch t.Datlocprovider {
	case "i":
		args = append(args, "--locale-provider=icu", "--icu-locale="+cmp.Or(t.Datlocale, t.Daticulocale))
	case "b":
		args = append(args, "--locale-provider=builtin", "--builtin-locale="+t.Datlocale)
	}
	if t.Daticurules != "" {
		args = append(args, "--icu-rules="+t.Daticurules)
	}
	if c.control.Checksums {
		args = append(args, "--data-checksums")
	} else if c.Major >= 18 {
		args = append(args, "--no-data-checksums")
	}
	if c.Data.FileMode()&0o040 != 0 {
		args = append(args, "--allow-group-access")
	}
	return c.command(program.InitDB, args...).Run(ctx)
}
