package datadir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// PostgreSQL does not flush the WAL record that reserves OIDs. After a crash, a table's file can
// therefore have a number that the next primary assigns again, and a standby's replay keeps the old
// pages (safety 13). Such a file is only reported. After an OID wraparound, the file of a table
// that is in use looks the same.

const (
	// leftoverNote is in the data directory, so that it is cloned with the files that it names, and
	// is deleted with them.
	leftoverNote = "tanist.leftover-files"
	// firstUserOID is the lowest OID that is assigned after initdb.
	firstUserOID = 16384
	// reservedOIDs is how many OIDs one WAL record reserves. Only a shutdown checkpoint has the
	// exact counter. Any other has the end of the reservation.
	reservedOIDs = 8192
	// maxLostOIDs is how far the counter is assumed to get ahead of the flushed WAL.
	maxLostOIDs = 2 * reservedOIDs
)

// Leftovers is the content of leftoverNote.
type Leftovers struct {
	// Files has the paths, relative to the data directory. The value is the timeline whose primary
	// has that file too, and so skips its number; or 0 if none is known.
	Files map[string]postgres.Timeline `json:"files,omitempty"`
	// Recovered is set from the beginning of a crash recovery until the files have been searched.
	Recovered time.Time `json:"recovered,omitzero"`
	// Checkpoint is the last one that was examined, or where that recovery began. Only a later one
	// has news about the OID counter.
	Checkpoint postgres.LSN `json:"checkpoint,omitempty"`
}

// Leftovers reads the note, and omits the files that have been removed or truncated since.
func (d *Dir) Leftovers() (l Leftovers, err error) {
	l.Files = map[string]postgres.Timeline{}
	raw, err := os.ReadFile(d.Under(leftoverNote))
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &l)
	}
	if err == nil && l.Files == nil {
		err = errors.New("its list of files is null")
	}
	if err != nil {
		return Leftovers{}, fmt.Errorf("read %s: %w", leftoverNote, err)
	}
	maps.DeleteFunc(l.Files, func(file string, _ postgres.Timeline) bool {
		info, err := os.Stat(d.Under(file))
		return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
	})
	return l, nil
}

// changeLeftovers rewrites the note. It only logs an error, because a report must not keep a server
// from starting.
func (d *Dir) changeLeftovers(change func(*Leftovers) error) {
	d.leftoverMu.Lock()
	defer d.leftoverMu.Unlock()
	l, err := d.Leftovers()
	if err == nil {
		err = change(&l)
	}
	if err == nil && len(l.Files) == 0 && l.Recovered.IsZero() {
		err = d.Remove(leftoverNote)
	} else if err == nil {
		raw, _ := json.Marshal(l) // these types cannot fail
		_, err = disk.WriteIfChanged(d.Under(leftoverNote), append(raw, '\n'), d.FileMode())
	}
	if hasFailed := err != nil; d.leftoverFails.Swap(hasFailed) != hasFailed && hasFailed {
		d.Log.Warn("could not check for files that a crash has left behind (hint: if this server has crashed while "+
			"it created or rewrote a table, reinitialize it once it is a standby)", "error", err)
	}
}

// NoteRecovery is called before any start of the server. If that recovers a crashed primary, the
// files are searched afterwards.
func (d *Dir) NoteRecovery(ctx context.Context, c *postgres.Control) {
	d.SearchLeftovers(ctx)
	hasCrashed := c.State == postgres.ControlInProduction || c.State == postgres.ControlShuttingDown ||
		c.State == postgres.ControlCrashRecovery
	if hasCrashed && !d.IsRestored() { // the files of a backup are ahead of its checkpoint
		d.changeLeftovers(func(l *Leftovers) error {
			l.Recovered, l.Checkpoint = time.Now(), c.Checkpoint
			return nil
		})
	}
}

// SearchAfterOwnRecovery is called when a primary has just recovered by itself from the crash of a
// backend. It wrote pg_control before it accepted connections again.
func (d *Dir) SearchAfterOwnRecovery(ctx context.Context) {
	defer d.SearchLeftovers(ctx)
	d.changeLeftovers(func(l *Leftovers) error {
		control, err := os.Stat(d.ControlPath())
		if err == nil {
			l.Recovered, l.Checkpoint = control.ModTime(), 0
		}
		return err
	})
}

// SearchLeftovers examines a new checkpoint. It adds files to the note if a recovery has ended, and
// removes those whose numbers have been skipped. The server may be running.
func (d *Dir) SearchLeftovers(ctx context.Context) {
	if !disk.MayExist(d.Under(leftoverNote)) {
		return
	}
	d.changeLeftovers(func(l *Leftovers) error {
		c, next, err := d.newCheckpoint(ctx, l.Checkpoint)
		if err != nil || c == nil {
			return err
		}
		history, _ := d.ReadHistory(c.Timeline) // without it, the files are only reported for longer
		l.forgetSkipped(c, history, next)
		if !l.Recovered.IsZero() {
			err = d.addFilesAheadOfCounter(l, c, next)
		}
		if l.Recovered, l.Checkpoint = (time.Time{}), c.Checkpoint; !disk.MayExist(d.Under(leftoverNote)) {
			clear(l.Files) // the data have been discarded meanwhile
		}
		return err
	})
}

var nextOID = regexp.MustCompile(`(?m)^Latest checkpoint's NextOID: +(\d+)$`)

// newCheckpoint returns pg_control and its OID counter, or nil if it has the known checkpoint.
func (d *Dir) newCheckpoint(ctx context.Context, known postgres.LSN) (*postgres.Control, uint32, error) {
	if c, err := d.ReadControl(ctx); err != nil || c.Checkpoint == known {
		return nil, 0, err
	}
	text, err := d.controlText(ctx)
	match := nextOID.FindSubmatch(text)
	if match == nil {
		return nil, 0, errors.Join(errors.New("pg_controldata does not print the next OID"), err)
	}
	next, _ := strconv.ParseUint(string(match[1]), 10, 64)
	c, err := postgres.ParseControlData(string(text))
	return &c, uint32(next), err
}

// forgetSkipped removes the files whose numbers a primary that has them too has passed. Those are
// assigned again only after a wraparound.
func (l *Leftovers) forgetSkipped(c *postgres.Control, history postgres.History, next uint32) {
	for file, skippedOn := range l.Files {
		if isOwnTimeline(c) && len(history) > 0 && history[len(history)-1].Parent == skippedOn {
			l.Files[file] = c.Timeline // we have taken over from that primary
		}
	}
	if c.State != postgres.ControlShutDown {
		next -= reservedOIDs
	}
	maps.DeleteFunc(l.Files, func(file string, skippedOn postgres.Timeline) bool {
		number, _ := strconv.ParseUint(filepath.Base(file), 10, 32)
		return skippedOn == c.Timeline && int32(next-uint32(number)) > 0
	})
}

// isOwnTimeline reports whether this server has written its last checkpoint itself, as the primary.
func isOwnTimeline(c *postgres.Control) bool {
	isPrimary := c.State == postgres.ControlInProduction || c.State == postgres.ControlShutDown
	return isPrimary && c.MinRecoveryTimeline <= c.Timeline
}

// HoldLeftovers is called before pg_rewind, which removes the note, and keeps the pages of each
// file that its source has too. The result adds those files to the note again.
func (d *Dir) HoldLeftovers(ctx context.Context) (putBack func()) {
	d.SearchLeftovers(ctx)
	held, _ := d.Leftovers() // the search has logged the error
	return func() {
		d.changeLeftovers(func(l *Leftovers) error {
			for file := range held.Files {
				if disk.MayExist(d.Under(file)) {
					l.Files[file] = 0
				}
			}
			return nil
		})
	}
}

// addFilesAheadOfCounter adds the nonempty relation files that were last changed before the
// recovery, and whose numbers are about to be assigned.
func (d *Dir) addFilesAheadOfCounter(l *Leftovers, c *postgres.Control, next uint32) error {
	var skippedOn postgres.Timeline
	if isOwnTimeline(c) {
		skippedOn = c.Timeline
	}
	folders, err := d.relationFolders(c)
	if err != nil {
		return err
	}
	for _, folder := range folders {
		files, err := os.ReadDir(d.Under(folder))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // else the database has just been dropped
			return err
		}
		for _, file := range files {
			number, err := strconv.ParseUint(file.Name(), 10, 32)
			if err != nil || number < firstUserOID || uint32(number)-next >= maxLostOIDs {
				continue
			}
			if info, err := file.Info(); err == nil && info.Size() > 0 && info.ModTime().Before(l.Recovered) {
				l.Files[filepath.Join(folder, file.Name())] = skippedOn
			}
		}
	}
	return nil
}

// relationFolders lists the directories of all databases in all tablespaces, and that of the shared
// catalogs. The paths are relative to the data directory.
func (d *Dir) relationFolders(c *postgres.Control) ([]string, error) {
	links, err := os.ReadDir(d.Under("pg_tblspc"))
	if err != nil {
		return nil, err
	}
	roots, folders := []string{"base"}, []string{"global"}
	for _, link := range links {
		roots = append(roots, d.versionFolder(c, filepath.Join("pg_tblspc", link.Name())))
	}
	for _, root := range roots {
		databases, err := os.ReadDir(d.Under(root))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, database := range databases {
			if _, err := strconv.ParseUint(database.Name(), 10, 32); err == nil {
				folders = append(folders, filepath.Join(root, database.Name()))
			}
		}
	}
	return folders, nil
}
