package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// PostgreSQL does not flush the WAL record that reserves OIDs. After a crash, a table's file can
// therefore have a number that the next primary assigns again, and its replay keeps the old pages
// (safety 13).

const (
	// firstUserOID is the lowest OID that is assigned after initdb.
	firstUserOID = 16384
	// maxLostOIDs is how far the counter is assumed to get ahead of the flushed WAL: 16
	// reservations.
	maxLostOIDs = 16 * 8192
	// orphanPrefix makes base backups and pg_checksums skip a file.
	orphanPrefix = "pgsql_tmp.orphaned."
)

// SetOrphansAside renames the relation files of a former primary whose numbers its WAL has not
// assigned, and that belong to no relation. No server may be running. Such files are rare, so an
// error is only logged.
func (d *Dir) SetOrphansAside(ctx context.Context, c *postgres.Control) {
	if err := d.setOrphansAside(ctx, c); err != nil && ctx.Err() == nil {
		d.Log.Warn("could not check for files that a crash has orphaned (hint: if this server has crashed while it "+
			"created or rewrote a table, reinitialize it once it is a standby)", "error", err)
	}
}

func (d *Dir) setOrphansAside(ctx context.Context, c *postgres.Control) error {
	if c.State == postgres.ControlArchiveRecovery || c.State == postgres.ControlShutDownInRecovery || d.IsRestored() {
		return nil // its files may be ahead of its WAL
	}
	counter, err := d.readOIDCounter(ctx, c)
	if err != nil {
		return fmt.Errorf("read the OID counter from the WAL: %w", err)
	}
	databases, err := d.databaseFolders(c)
	if err != nil {
		return fmt.Errorf("list the databases: %w", err)
	}
	var errs []error
	for oid, folders := range databases {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		files, err := counter.findOrphans(oid, folders)
		if err == nil {
			err = d.renameOrphans(files)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("database %d: %w", oid, err))
		}
	}
	return errors.Join(errs...)
}

// databaseFolders lists the folders of each database in all tablespaces.
func (d *Dir) databaseFolders(c *postgres.Control) (map[uint32][]string, error) {
	tablespaces, err := d.Tablespaces()
	if err != nil {
		return nil, err
	}
	roots := []string{d.Under("base")}
	for _, t := range tablespaces {
		if folder := d.versionFolder(c, t.Location); disk.MayExist(folder) {
			roots = append(roots, folder)
		}
	}
	databases := map[uint32][]string{}
	for _, root := range roots {
		if err := listNumbered(root, databases, func(uint32) bool { return true }); err != nil {
			return nil, err
		}
	}
	return databases, nil
}

// findOrphans returns a database's orphaned files by their number.
func (c *oidCounter) findOrphans(database uint32, folders []string) (map[uint32][]string, error) {
	files := map[uint32][]string{}
	isUnassigned := func(n uint32) bool { return n >= firstUserOID && n-c.next < maxLostOIDs }
	for _, folder := range folders {
		if err := listNumbered(folder, files, isUnassigned); err != nil {
			return nil, err
		}
	}
	if len(files) == 0 {
		return files, nil
	}
	// Once the counter has wrapped around, old relations have such numbers too.
	err := scanClassCatalog(folders, func(n uint32) { delete(files, n) })
	switch {
	case len(files) > 0 && c.remapped[database]:
		return nil, errors.New("its pg_class may be incomplete until the WAL is replayed")
	case err != nil:
		return nil, fmt.Errorf("search pg_class: %w", err)
	}
	return files, nil
}

// listNumbered adds the wanted entries of a folder, such as 16395, 16395.1 and 16395_vm, to paths.
func listNumbered(folder string, paths map[uint32][]string, isWanted func(uint32) bool) error {
	f, err := os.Open(folder)
	if err != nil {
		return err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	for _, name := range names {
		number := name
		if end := strings.IndexAny(name, "._"); end >= 0 {
			number = name[:end]
		}
		if n, err := strconv.ParseUint(number, 10, 32); err == nil && isWanted(uint32(n)) {
			paths[uint32(n)] = append(paths[uint32(n)], filepath.Join(folder, name))
		}
	}
	return err
}

func (d *Dir) renameOrphans(files map[uint32][]string) error {
	folders := map[string]int{}
	var errs []error
	for _, paths := range files {
		for _, path := range paths {
			folder, name := filepath.Split(path)
			if err := os.Rename(path, folder+orphanPrefix+name); err != nil {
				errs = append(errs, err)
				continue
			}
			folders[folder]++
		}
	}
	for folder, count := range folders {
		d.Log.Warn("renamed files that a crash has orphaned, because their numbers will be reused "+
			"(hint: they hold no committed rows, and can be deleted)", "count", count, "to", folder+orphanPrefix+"*")
		errs = append(errs, disk.SyncFolder(folder))
	}
	return errors.Join(errs...)
}
