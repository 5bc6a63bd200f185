package staging

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// useRecordedLocations gives a member without data the locations that the backup names. They must
// exist and be empty: a missing one may be on a volume that is not mounted.
func (j *job) useRecordedLocations(ctx context.Context) error {
	if !j.isForSwitch() || disk.MayExist(j.Data.ControlPath()) {
		return nil
	}
	all, size, err := j.recordedLocations(ctx)
	if err != nil {
		return fmt.Errorf("find the backup: %w", err)
	}
	for _, l := range all {
		isChosen := slices.ContainsFunc(j.locations, func(own layout.Location) bool { return own.Link == l.Link })
		if isChosen || !filepath.IsAbs(l.Path) {
			continue
		}
		switch err := j.checkRecorded(l); {
		case err == nil:
			j.locations = append(j.locations, l)
		case l.IsWAL():
			j.warnings.add("pg_wal will be in the data directory, although it was a link in the backup: " + err.Error())
		default:
			return fmt.Errorf("use the location that the backup names for a tablespace: %w", err)
		}
	}
	return j.checkBackupFits(size)
}

// checkRecorded has advice for an empty volume. That of layout is for one with the member's files.
func (j *job) checkRecorded(l layout.Location) error {
	if disk.IsMountPoint(l.Real()) {
		return fmt.Errorf("%s is a mount point, so nothing can be restored beside it (hint: mount the volume "+
			"elsewhere, create a directory on it, let postgres own both, and make %s a symbolic link to that "+
			"directory)", l, l.Path)
	}
	return l.CheckUnused(j.Data)
}

// recordedLocations also returns the size of the restored backup, or 0 if that is unknown.
func (j *job) recordedLocations(ctx context.Context) (all []layout.Location, size int64, err error) {
	add := func(oid, path string) {
		all = append(all, layout.Location{Link: layout.Tablespaces + "/" + oid, Path: path})
	}
	switch j.tool.name {
	case barman:
		b, err := j.tool.barmanBackup(ctx, j)
		for _, space := range b.Tablespaces {
			add(fmt.Sprint(space.OID), space.Location)
		}
		return all, 0, err
	case pgBackRest:
		b, err := j.tool.stanza().Describe(ctx, j.Target, j.Backup)
		if err != nil && j.Rebuild == "" { // the command may have options that only restore accepts
			j.warnings.add("the locations of the backup's tablespaces are unknown: " + err.Error())
			return nil, 0, nil
		}
		for _, space := range b.Tablespace {
			add(space.OID.String(), space.Destination)
		}
		return append(all, layout.Location{Link: layout.WAL, Path: b.WALDir()}), b.Info.Size, err
	}
	return nil, 0, nil
}

// checkBackupFits adds up the volumes, because the backup does not say how much goes to each.
// protectMember stops a restore that fills one of them.
func (j *job) checkBackupFits(size int64) error {
	var available int64
	volumes := j.volumes()
	for i, folder := range volumes {
		free := disk.Free(folder)
		if free == nil || disk.Compresses(folder) {
			return nil
		}
		if !slices.ContainsFunc(volumes[:i], func(other string) bool { return disk.SameDevice(folder, other) }) {
			available += max(*free-reserve(folder), 0)
		}
	}
	if size > available {
		return fmt.Errorf("the backup needs %d MB, and only %d MB can be used in %s (hint: free some space, or "+
			"enlarge the volume)", size>>20, available>>20, strings.Join(volumes, ", "))
	}
	return nil
}
