package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// identify asks a server for its system identifier and timeline.
func (c *Copier) identify(ctx context.Context, u *postgres.Upstream) (sqlresult.Identity, error) {
	conninfo := c.Roles.WithCurrentPassword(c.Roles.Replication).Conninfo(u.Host, u.Port, "replication")
	conn, err := c.Roles.OpenReplication(ctx, conninfo)
	if err != nil {
		return sqlresult.Identity{}, err
	}
	defer sqlresult.Close(conn)
	return sqlresult.Identify(ctx, conn)
}

// checkSource detects that a base backup would be useless, before it takes hours. Checks that the
// source does not respond to are left to pg_basebackup.
// freed is the size of the data that are deleted before the copy.
func (c *Copier) checkSource(ctx context.Context, t postgres.Task, freed func() int64) error {
	u := t.Upstream
	if id, err := c.identify(ctx, u); err == nil {
		switch {
		case t.SystemID != "" && id.SystemID != t.SystemID:
			return fmt.Errorf("%s is not copied because it belongs to another cluster: "+
				"its system identifier is %s, and ours is %s", u.Name, id.SystemID, t.SystemID)
		case id.Timeline < t.Timeline:
			return fmt.Errorf("%s is not copied because it is on timeline %d, and the leader is on timeline %d",
				u.Name, id.Timeline, t.Timeline)
		}
	}
	size, err := c.sizeOf(ctx, u)
	if err != nil {
		c.Log.Info("could not query the size of the source: skipping the check for free space",
			"upstream", u.Name, "error", err)
		return nil
	}
	free := disk.Free(c.Data.Path)
	if free == nil || *free >= size || disk.Compresses(c.Data.Path) {
		return nil
	}
	if *free += freed(); *free >= size {
		return nil
	}
	return fmt.Errorf("there is not enough space for a copy of %s: it needs %d MB, and %d MB are free in %s",
		u.Name, size>>20, *free>>20, c.Data.Path)
}

// checkMajor rejects a source whose major version is not installed. It returns that version, or 0
// if it is unknown: an unreachable source is left for the copy to report.
func (c *Copier) checkMajor(ctx context.Context, u *postgres.Upstream) (int, error) {
	major := c.majorOf(ctx, u)
	if major == 0 || major == c.Data.Major() {
		return major, nil
	}
	if _, err := c.Data.Programs.Find(major); err != nil {
		return 0, fmt.Errorf("%s is not copied because it runs PostgreSQL %d, and the binaries here are version %d: "+
			"%w (hint: install that version, or set postgresql.bin_dir)", u.Name, major, c.Data.Major(), err)
	}
	return major, nil
}

// majorOf connects without our session settings, which the source's version may not know.
func (c *Copier) majorOf(ctx context.Context, u *postgres.Upstream) int {
	if u == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, sourceQueryTimeout)
	defer cancel()
	to := c.Roles.WithCurrentPassword(c.Roles.Replication).Conninfo(u.Host, u.Port, "replication")
	conn, err := c.Roles.Connector.Connect(ctx, postgres.ConnectParams{Conninfo: to, Replication: true})
	if err != nil {
		return 0
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx, "SHOW server_version_num")
	if err != nil || len(rows) == 0 {
		return 0
	}
	r := &sqlresult.Row{Cols: rows[0]}
	return r.Int() / 10000
}

// sourceQueryTimeout bounds a query to the source. For its size, the source inspects every file.
const sourceQueryTimeout = 20 * time.Second

// sizeOf returns the minimum size of a copy of u: its databases outside separate tablespaces. Any
// role may query the size of its current database's tablespace.
func (c *Copier) sizeOf(ctx context.Context, u *postgres.Upstream) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, sourceQueryTimeout)
	defer cancel()
	conn, err := c.Roles.OpenAsAnyRole(ctx, u)
	if err != nil {
		return 0, err
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx, "SELECT pg_catalog.pg_tablespace_size(dattablespace) FROM pg_catalog.pg_database"+
		" WHERE datname = pg_catalog.current_database() AND pg_catalog.pg_tablespace_location(dattablespace) = ''")
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	r := &sqlresult.Row{Cols: rows[0]}
	size := int64(r.Int())
	return size, r.Err
}
