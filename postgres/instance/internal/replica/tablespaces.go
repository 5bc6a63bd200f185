package replica

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// freeTablespaces returns the local folders for the tablespaces of u that have no data of others.
func (c *Copier) freeTablespaces(ctx context.Context, u *postgres.Upstream) ([]string, error) {
	places, err := c.tablespaces(ctx, u)
	return slices.DeleteFunc(places, func(place string) bool { return !c.Data.IsFree(place) }), err
}

// clearNewerTablespaces deletes what the discarded data had outside of a restored backup. It then
// refuses the backup if the replay would create a tablespace of u on top of other old files, as
// after the loss of the data directory's disk. Nothing proves that those may be deleted.
func (c *Copier) clearNewerTablespaces(ctx context.Context, u *postgres.Upstream) error {
	restored, err := c.Data.Tablespaces()
	if err != nil {
		return err
	}
	if err := c.Data.RemoveUnused(restored); err != nil || u == nil {
		return err
	}
	all, err := c.tablespacesOf(ctx, u)
	if err != nil {
		c.Log.Warn("could not list the tablespaces: those that are newer than the backup are not checked for old files",
			"upstream", u.Name, "error", err)
	}
	for _, t := range all {
		if slices.ContainsFunc(restored, func(r datadir.Tablespace) bool { return r.OID == t.OID }) {
			continue
		}
		for _, folder := range disk.Glob(t.Location, c.Data.TablespacePrefix()+"*") { // the replay maps nothing
			if len(disk.Glob(folder, "*")) > 0 {
				return fmt.Errorf("the tablespace in %s is newer than the backup, and would get the old files in %s "+
					"(hint: move that directory elsewhere)", t.Location, folder)
			}
		}
	}
	return nil
}

// tablespaces returns the local folders for the tablespaces of u.
func (c *Copier) tablespaces(ctx context.Context, u *postgres.Upstream) (places []string, err error) {
	all, err := c.tablespacesOf(ctx, u)
	s, _ := c.Conf.Current()
	for _, t := range all {
		places = append(places, mappedTablespace(s.BaseBackup, t.Location))
	}
	return places, err
}

// tablespacesOf asks u for the tablespaces that it has outside of its data directory.
func (c *Copier) tablespacesOf(ctx context.Context, u *postgres.Upstream) (all []datadir.Tablespace, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	conn, err := c.Roles.OpenAsAnyRole(ctx, u)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx,
		"SELECT t.oid, l FROM pg_catalog.pg_tablespace t, pg_catalog.pg_tablespace_location(t.oid) l WHERE l LIKE '/%'")
	if err != nil {
		return nil, err
	}
	for _, columns := range rows {
		r := &sqlresult.Row{Cols: columns}
		all = append(all, datadir.Tablespace{OID: r.Text(), Location: r.Text()})
	}
	return all, nil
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
