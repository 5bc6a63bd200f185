package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// A clone puts tablespaces into folders outside the data directory. If it is interrupted or its
// copy is refused, its files stay there, and perhaps nothing in the data directory points to them.
// So the marker records each folder that is created in a free location during a clone, and those of
// the discarded data that were kept for it. Nothing else is ever deleted there.

// trackInterval is how often a clone scans for new folders. If the agent is killed, a folder that
// appeared since the last scan stays.
const trackInterval = 100 * time.Millisecond

// RecordCreated writes the marker if something new has appeared.
func (d *Dir) RecordCreated(m *Marker, places []string) {
	known, version := len(m.Made), d.recordVersionFile(m)
	for _, place := range places {
		// A path that is a malformed pattern matches nothing, and is left alone.
		names := disk.Glob(place, "PG_*")
		for _, name := range names {
			f, err := identify(name)
			if err == nil && !m.has(f) && d.isMadeByWork(m, f) {
				m.Made = append(m.Made, f)
			}
		}
	}
	if len(m.Made) == known && !version {
		return
	}
	if err := d.WriteMarker(*m); err != nil {
		d.Log.Warn("could not record the files that the task creates", "error", err)
	}
}

// isMadeByWork reports whether the work has made a folder that appeared in a free location. One
// that was moved or mounted there is older. A backup may be of another major, but so are the data
// from before an upgrade: where the file system knows no age, only our major's folder counts.
func (d *Dir) isMadeByWork(m *Marker, f fileIdentity) bool {
	if f.Born == 0 || m.Of == nil {
		return strings.HasPrefix(filepath.Base(f.Path), d.TablespacePrefix())
	}
	return f.Born >= m.Of.Since
}

// RecordLinked adds to the marker the WAL and the tablespaces that Empty would delete. A command
// that restores over the old data may remove their links.
func (d *Dir) RecordLinked() error {
	m, err := d.ReadMarker()
	if err != nil || m == nil || !d.markerMatches(m) {
		return err
	}
	if wal := d.LinkedWAL(); wal != "" {
		m.recordWAL(wal)
	}
	for _, l := range d.linkedFolders() {
		names := disk.Glob(l.path, "PG_*")
		for _, name := range names {
			f, err := identify(name)
			if err == nil && !m.has(f) && l.isPostgresEntry(filepath.Base(name)) && d.UsedByAnother(l.path) == "" {
				m.Made = append(m.Made, f)
			}
		}
	}
	return d.WriteMarker(*m)
}

// IsFree reports whether the location of a tablespace is missing, or has only what the marker
// records.
func (d *Dir) IsFree(place string) bool {
	entries, err := os.ReadDir(place)
	if len(entries) == 0 {
		return err == nil || errors.Is(err, fs.ErrNotExist)
	}
	m, err := d.ReadMarker()
	return err == nil && m != nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		f, err := identify(filepath.Join(place, e.Name()))
		return err != nil || !m.has(f)
	})
}

// BeginClone writes the marker of a clone. What an earlier attempt has recorded stays in it: a
// method may resume from those files.
func (d *Dir) BeginClone() error {
	earlier, err := d.ReadMarker()
	if err != nil {
		return err
	}
	m := Marker{Work: postgres.TaskClone}
	if earlier != nil && !earlier.Whole {
		m.Made, m.WAL = earlier.Made, earlier.WAL
	}
	return d.WriteMarker(m)
}

// recordVersionFile records the PG_VERSION that the work created, and reports whether it changed.
func (d *Dir) recordVersionFile(m *Marker) bool {
	now := d.currentIdentity()
	if m.Of == nil || now.isUnreadable || now.Version == m.Of.Version || !m.Of.matchesFolder(&now) {
		return false
	}
	m.Of.Version = now.Version // none, once the folder has been emptied
	return true
}

// TablespacePrefix is how the folder of our major begins in a tablespace (PostgreSQL documentation,
// "Database File Layout").
func (d *Dir) TablespacePrefix() string { return fmt.Sprintf("PG_%d_", d.Major()) }

// RemoveCreated deletes what an interrupted clone created outside of the data directory. Anything
// that has replaced it since is left unchanged.
func (d *Dir) RemoveCreated() error { return d.removeRecorded(nil) }

// RemoveUnused is RemoveCreated for a complete copy, which has these tablespaces. A backup tool
// leaves a tablespace alone that is newer than the backup. The replay of its creation would adopt
// the old files, with rows that the leader may never have had.
func (d *Dir) RemoveUnused(used []Tablespace) error { return d.removeRecorded(used) }

func (d *Dir) removeRecorded(spared []Tablespace) error {
	m, err := d.ReadMarker()
	if err != nil || m == nil || m.Whole {
		return err
	}
	for _, made := range m.Made {
		location := filepath.Dir(made.Path)
		isThere := func(t Tablespace) bool { return mayLeadTo(t.Location, location) }
		if !made.isInPlace() || slices.ContainsFunc(spared, isThere) {
			continue
		}
		if err := cmp.Or(os.RemoveAll(made.Path), disk.SyncFolder(location)); err != nil {
			return fmt.Errorf("remove what is left of earlier data: %w", err)
		}
		d.Log.Info("removed what was left of earlier data outside of the data directory", "folder", made.Path)
	}
	return d.emptyUnlinkedWAL(m.WAL)
}

// mayLeadTo is false only if path is missing, or is another directory than folder. A bind mount
// gives one directory two paths.
func mayLeadTo(path, folder string) bool {
	found, err := os.Stat(path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	wanted, err := os.Stat(folder)
	return err != nil || os.SameFile(found, wanted)
}

// emptyUnlinkedWAL deletes the WAL in a recorded directory, unless pg_wal still links to it.
func (d *Dir) emptyUnlinkedWAL(wal *fileIdentity) error {
	if wal == nil || !wal.isInPlace() || mayLeadTo(d.Under("pg_wal"), wal.Path) || d.UsedByAnother(wal.Path) != "" {
		return nil
	}
	_, err := removeContents(wal.Path, walEntryPattern.MatchString)
	if err := cmp.Or(err, disk.SyncFolder(wal.Path)); err != nil {
		return fmt.Errorf("remove the WAL of earlier data: %w", err)
	}
	return nil
}

// UsedByAnother names a local server on another data directory that has its pg_wal or a tablespace
// in folder. A copy of that server's data directory links to the same folders.
func (d *Dir) UsedByAnother(folder string) string {
	real, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return ""
	}
	pids, err := proc.All()
	if err != nil { // the caller would delete or move the folder
		return fmt.Sprintf("possibly another server (list the processes: %v)", err)
	}
	for _, pid := range pids {
		dir := proc.WorkingDir(pid)
		if dir == "" || dir == d.Real() ||
			filepath.Base(proc.Executable(pid)) != d.Programs.Name(program.Postgres) ||
			shutdownscan.HasTitle(proc.CommandLine(pid)) {
			continue
		}
		other := &Dir{Path: dir}
		for _, l := range other.linkedFolders() {
			if to, err := filepath.EvalSymlinks(l.path); err == nil && to == real && !proc.SeesAnotherFile(pid, real) {
				return fmt.Sprintf("the server on %s (process %d)", dir, pid)
			}
		}
	}
	return ""
}

// TrackCreated records in the marker what the work creates, in the data directory and in places
// outside it, until the returned function is called.
func (d *Dir) TrackCreated(places []string) (stop func(), err error) {
	m, err := d.ReadMarker()
	if err != nil || m == nil {
		return nil, errors.Join(err, d.CheckMarkerMatches())
	}
	d.filling.Store(true)
	d.RecordCreated(m, nil)
	end, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(trackInterval)
		defer tick.Stop()
		for last := false; !last; {
			select {
			case <-end:
				last = true
			case <-tick.C:
			}
			d.RecordCreated(m, places)
			_ = os.Chtimes(d.MarkerPath(), time.Time{}, time.Now()) // heartbeat
		}
	}()
	return func() {
		close(end)
		<-done
		d.filling.Store(false)
	}, nil
}
