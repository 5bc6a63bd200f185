package staging

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// Both a backup and its WAL name the locations of tablespaces, and the member's server is using
// them. So the tool is told another place for each, the links are checked before a server runs on
// the copy, and that server cannot add a link.

// tablespacesFolder is in the workspace, for tablespaces that have no place beside the member's.
const tablespacesFolder = "tablespaces"

const restoreByHand = "restore by hand, as docs/reference/backups.md describes"

func (j *job) draft() layout.Draft {
	return layout.Draft{Own: j.Data, Path: j.data.Path, Suffix: preparedInfix + j.ID}
}

// isForSwitch reports whether the copy is to become the member's data directory.
func (j *job) isForSwitch() bool { return j.Purpose == restore.Lead || j.Purpose == restore.Follow }

// chooseLocations sets j.locations. A copy that is only looked at needs none of them: it has its
// WAL in the workspace, and there also each tablespace that can have no sibling.
func (j *job) chooseLocations() error {
	all, err := layout.Locations(j.Data.Path)
	for _, l := range all {
		switch problem := l.Check(j.Data); {
		case j.isForSwitch() && problem != nil:
			return problem
		case j.isForSwitch() || problem == nil && !l.IsWAL():
			j.locations = append(j.locations, l)
		}
	}
	if j.isForSwitch() && !disk.SurelyExists(j.Data.ControlPath()) && !slices.ContainsFunc(all, layout.Location.IsWAL) {
		j.chooseConfiguredWAL()
	}
	return cmp.Or(err, j.checkTablespacesAreSafe())
}

// chooseConfiguredWAL gives a member without data the WAL directory that a clone would get. A
// recovery from total loss is not refused if that is impossible.
func (j *job) chooseConfiguredWAL() {
	l := layout.Location{Link: layout.WAL, Path: datadir.WALDirOption(j.settings.BaseBackup)}
	if l.Path == "" {
		return
	}
	if err := l.CheckUnused(j.Data); err != nil {
		j.warnings.add("pg_wal will be in the data directory, although postgresql.basebackup has a waldir: " +
			err.Error())
		return
	}
	j.locations = append(j.locations, l)
}

// checkTablespacesAreSafe fails if the member has a tablespace that the tool or the replay might
// overwrite.
func (j *job) checkTablespacesAreSafe() error {
	if j.tool.name != custom && !j.cannotLock {
		return nil
	}
	all, err := layout.Locations(j.Data.Path)
	switch i := slices.IndexFunc(all, func(l layout.Location) bool { return !l.IsWAL() }); {
	case i < 0:
		return err
	case j.cannotLock:
		return noLockError(all[i])
	default:
		return fmt.Errorf("there is a tablespace in %s, which a custom backup tool might overwrite (hint: use "+
			"pgBackRest or Barman, or %s)", all[i].Path, restoreByHand)
	}
}

// probePermissions sets j.cannotLock. A cluster without tablespaces is restored all the same, and
// protectMember ends that as soon as the member or the copy has one.
func (j *job) probePermissions() error {
	folder := j.file("probe")
	if err := os.Mkdir(folder, 0o500); err != nil {
		return err
	}
	j.cannotLock = !errors.Is(os.Symlink("probe", folder+"/link"), fs.ErrPermission)
	return cmp.Or(os.RemoveAll(folder), j.checkTablespacesAreSafe())
}

func noLockError(l layout.Location) error {
	return fmt.Errorf("the replay cannot be kept out of live tablespaces, because the agent can write to a read-only "+
		"directory, and there is %s (hint: run the agent without CAP_DAC_OVERRIDE, or %s)", l, restoreByHand)
}

// tablespacePlaces has the siblings for the copy's tablespaces, by OID.
func (j *job) tablespacePlaces() map[string]string {
	places := map[string]string{}
	for _, l := range j.locations {
		if !l.IsWAL() {
			places[l.OID()] = l.Sibling(j.draft().Suffix)
		}
	}
	return places
}

func (j *job) makeTablespaces() error {
	for _, l := range j.locations {
		if l.IsWAL() {
			continue
		}
		if err := j.draft().MakeSibling(l); err != nil {
			return err
		}
	}
	return nil
}

// placeWAL moves the copy's pg_wal to the volume of the member's.
func (j *job) placeWAL() error {
	if i := slices.IndexFunc(j.locations, layout.Location.IsWAL); i >= 0 {
		return j.draft().MoveWAL(j.locations[i])
	}
	return nil
}

// tablespacesOfCopy lists the copy's links in pg_tblspc.
func (j *job) tablespacesOfCopy() ([]layout.Location, error) {
	all, err := layout.Locations(j.data.Path)
	return slices.DeleteFunc(all, layout.Location.IsWAL), err
}

// checkCopyStaysInside fails if the tool has put a tablespace anywhere but in the place for it.
// What it has written elsewhere is not deleted.
func (j *job) checkCopyStaysInside() error {
	all, err := j.tablespacesOfCopy()
	places := j.tablespacePlaces()
	for _, l := range all {
		switch {
		case l.Real() == places[l.OID()]:
		case !j.dirAt(j.path).Contains(l.Path):
			return tablespaceError(l.Path)
		case j.isForSwitch() && !disk.SurelyExists(j.Data.ControlPath()): // do not wait hours for an unlikely DROP
			return noLocationError(l)
		}
	}
	return err
}

func noLocationError(l layout.Location) error {
	return fmt.Errorf("the restored data have a tablespace with the OID %s, for which this member has no location "+
		"(hint: choose a target after it was dropped, or %s)", l.OID(), restoreByHand)
}

func tablespaceError(location string) error {
	return fmt.Errorf("the backup has a tablespace in %s, outside of the copy (hint: use a backup from after it was "+
		"dropped, or %s)", location, restoreByHand)
}

// adoptTablespaces checks the links that the tool has made, and sets j.tablespaces. It deletes
// tablespace_map, from which PostgreSQL would link to the original locations again.
func (j *job) adoptTablespaces() (err error) {
	if j.tablespaces, err = j.tablespacesOfCopy(); err != nil {
		return err
	}
	if err := j.checkCopyStaysInside(); err != nil {
		return err
	}
	for _, l := range j.tablespaces {
		if _, err := l.Part(j.data.Major()); err != nil {
			return fmt.Errorf("the backup tool has not restored the tablespace with the OID %s", l.OID())
		}
	}
	listed, _ := os.ReadFile(j.data.Under("tablespace_map")) // Remove reports more than its absence
	for line := range strings.Lines(string(listed)) {
		oid, location, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !slices.ContainsFunc(j.tablespaces, func(l layout.Location) bool { return l.OID() == oid }) {
			return tablespaceError(location)
		}
	}
	return j.data.Remove("tablespace_map")
}

// lockTablespaces makes pg_tblspc read-only before a server runs on the copy. The replay of CREATE
// TABLESPACE would link to the recorded location, accept the member's files there, and write into
// them. Now it fails at the link, which ends the server. The replay of DROP TABLESPACE only logs
// that its link stays.
func (j *job) lockTablespaces() error {
	folder := j.data.Under(layout.Tablespaces)
	err := os.MkdirAll(folder, 0o700)
	for _, l := range j.tablespaces { // a second replay may begin before a DROP
		err = cmp.Or(err, disk.Link(l.Path, j.data.Under(l.Link)))
	}
	// Before it fails, that replay gives the location the mode of its own data directory.
	if state, _ := j.Data.Condition(); state == postgres.DataDirReady && len(j.tablespacePlaces()) > 0 {
		err = cmp.Or(err, os.Chmod(j.data.Path, j.Data.FolderMode()))
	}
	if j.cannotLock && len(j.tablespaces) > 0 {
		return noLockError(j.tablespaces[0])
	}
	return cmp.Or(err, j.checkLossStaysVisible(), os.Chmod(folder, 0o500))
}

// checkLossStaysVisible fails if the member has lost a tablespace that is newer than the backup.
// Before the replay of its creation fails, it would make the subdirectory anew. The member would
// then no longer miss it, and would start without those tables.
func (j *job) checkLossStaysVisible() error {
	all, _ := layout.Locations(j.Data.Path) // chooseLocations has reported that
	part := fmt.Sprintf("%s%d", j.data.TablespacePrefix(), j.control.CatalogVersion)
	for _, l := range all {
		isInBackup := slices.ContainsFunc(j.tablespaces, func(own layout.Location) bool { return own.Link == l.Link })
		if !l.IsWAL() && !isInBackup && disk.SurelyExists(l.Path+"/.") &&
			!disk.SurelyExists(filepath.Join(l.Path, part)) {
			return fmt.Errorf("%s has lost its files, and is newer than the backup (hint: is its volume mounted? "+
				"Otherwise %s)", l, restoreByHand)
		}
	}
	return nil
}

// unlockTablespaces completes the replay of each DROP TABLESPACE. Other tablespaces must not go
// with the workspace if the copy is to stay. The server must have stopped.
func (j *job) unlockTablespaces() error {
	err := os.Chmod(j.data.Under(layout.Tablespaces), j.data.FolderMode())
	for _, l := range j.tablespaces {
		entries, errRead := os.ReadDir(l.Path)
		switch err = cmp.Or(err, errRead); {
		case err != nil:
		case len(entries) == 0:
			err = os.Remove(j.data.Under(l.Link))
		case j.isForSwitch() && l.Real() != j.tablespacePlaces()[l.OID()]:
			err = noLocationError(l)
		}
	}
	return cmp.Or(err, j.checkCopyStaysInside()) // without the lock, the last record may have added a link
}
