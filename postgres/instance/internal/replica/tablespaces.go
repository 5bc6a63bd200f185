package replica

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/server/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// freeTablespaces returns the local folders for the tablespaces of u that have no data of others.
func (c *Copier) freeTablespaces(ctx context.Context, u *postgres.Upstream) ([]string, error) {
	places, err := c.tablespaces(ctx, u)
	return slices.DeleteFunc(places, func(place string) bool { return !c.Data.IsFree(place) }), err
}

// tablespaces returns the local folders for the tablespaces of u.
func (c *Copier) tablespaces(ctx context.Context, u *postgres.Upstream) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	conn, err := c.Roles.OpenAsAnyRole(ctx, u)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx,
		"SELECT l FROM pg_catalog.pg_tablespace t, pg_catalog.pg_tablespace_location(t.oid) l WHERE l LIKE '/%'")
	if err != nil {
		return nil, err
	}
	s, _ := c.Conf.Current()
	var places []string
	for _, columns := range rows {
		places = append(places, mappedTablespace(s.BaseBackup, (&sqlresult.Row{Cols: columns}).Text()))
	}
	return places, nil
}

// mappedTablespace applies the options --tablespace-mapping=OLD=NEW of pg_basebackup, in which a
// backslash comes before an equals sign of a path.
func mappedTablespace(options []string, location string) string {
	for _, o := range options {
		mapping, ok := strings.CutPrefix(o, "--tablespace-mapping=")
		if !ok {
			continue
		}
		from, to, _ := strings.Cut(strings.ReplaceAll(mapping, `\=`, "\x00"), "=")
		if filepath.Clean(strings.ReplaceAll(from, "\x00", "=")) == location {
			return filepath.Clean(strings.ReplaceAll(to, "\x00", "="))
		}
	}
	return location
}
