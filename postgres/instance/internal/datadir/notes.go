package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Unarchived lists the files of pg_wal that wait to be archived, in the order in which PostgreSQL
// takes them: histories first, then by name (PostgreSQL source, pgarch_readyXlog).
// It is for reports, and empty after an error. Before WAL may be discarded, use ReadyFiles.
func (d *Dir) Unarchived() []string {
	files, _ := ReadyFiles(d.Under("pg_wal"))
	return files
}

// UnarchivedSuffix names the folder in which such files are kept outside of the data directory.
const UnarchivedSuffix = ".unarchived"

// ReadyFiles is Unarchived for any folder that is laid out like pg_wal.
func ReadyFiles(folder string) ([]string, error) {
	status, err := os.Open(filepath.Join(folder, "archive_status"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list the unarchived WAL: %w", err)
	}
	defer status.Close()
	marks, err := status.Readdirnames(-1)
	if err != nil {
		return nil, fmt.Errorf("list the unarchived WAL: %w", err)
	}
	var histories, files []string
	for _, mark := range marks {
		name, ready := strings.CutSuffix(mark, ".ready")
		switch {
		case !ready || len(name) < 16 || len(name) > 40 || strings.Trim(name, "0123456789ABCDEF.abchikloprstuy") != "":
		case strings.HasSuffix(name, ".history"):
			histories = append(histories, name)
		default:
			files = append(files, name)
		}
	}
	slices.Sort(histories)
	slices.Sort(files)
	return append(histories, files...), nil
}

// ReadyCache avoids listing a long backlog while it does not change.
type ReadyCache struct {
	status fs.FileInfo // of the folder of marks, before it was listed
	files  []string
}

// CachedUnarchived is ReadyFiles, repeated only when the folder of marks has changed. An empty
// result is never reused, so a file system with a coarse clock cannot hide a backlog. The result
// must not be changed.
func (d *Dir) CachedUnarchived(c *ReadyCache) ([]string, error) {
	now, err := os.Stat(filepath.Join(d.Path, "pg_wal", "archive_status"))
	if err == nil && len(c.files) > 0 && os.SameFile(now, c.status) && now.ModTime().Equal(c.status.ModTime()) {
		return c.files, nil
	}
	isSettled := err == nil && time.Since(now.ModTime()) >= mtimeGranularity
	files, err := ReadyFiles(d.Under("pg_wal"))
	if *c = (ReadyCache{}); isSettled {
		*c = ReadyCache{now, files}
	}
	return files, err
}

// PromotionNote is a file in the data directory that identifies the postmaster whose promotion was
// requested. It applies to no other postmaster, and the next start as a standby removes it.
const PromotionNote = "tanist.promotion"

func (d *Dir) promotionNotePath() string { return filepath.Join(d.Path, PromotionNote) }

// NotePromotion records which postmaster is about to be told to promote. The note concerns the
// server that runs, so it need not reach the disk.
func (d *Dir) NotePromotion(of postgres.Postmaster) error {
	content := fmt.Appendf(nil, "%d %d\n", of.PID, of.Start)
	if err := os.WriteFile(d.promotionNotePath(), content, d.FileMode()); err != nil {
		return fmt.Errorf("record the promotion request: %w", err)
	}
	return nil
}

// PromotionRequested returns the postmaster whose promotion was requested last. After an error it
// is unknown.
func (d *Dir) PromotionRequested() (p postgres.Postmaster, err error) {
	raw, err := os.ReadFile(d.promotionNotePath())
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	_, _ = fmt.Sscanf(string(raw), "%d %d", &p.PID, &p.Start) // a partial write matches no process
	return p, err
}

// RestoredByHand reports whether a manually restored backup here still needs recovery.
func (d *Dir) RestoredByHand() bool { return disk.MayExist(d.Path + "/recovery.signal") }

// nameTakenSuffix names the note that the source cluster uses one of our names. The evidence ends
// when that member's slot expires, and the note has to outlast it, and a new copy.
const nameTakenSuffix = ".name-taken"

// NoteNameTaken writes that note.
func (d *Dir) NoteNameTaken() error { return disk.Write(d.Beside(nameTakenSuffix), nil, 0o600) }

// IsNameTaken reports whether that note exists.
func (d *Dir) IsNameTaken() (bool, error) { return disk.Lookup(d.Beside(nameTakenSuffix)) }

// switchedSuffix names a link whose target is the ID of the last TaskSwitch. A short link needs no
// block on a full disk.
const switchedSuffix = ".switched"

// NoteSwitched records that a TaskSwitch is complete.
func (d *Dir) NoteSwitched(id string) error { return disk.Link(id, d.Beside(switchedSuffix)) }

// Switched returns what NoteSwitched has recorded, or "".
func (d *Dir) Switched() string {
	id, _ := os.Readlink(d.Beside(switchedSuffix)) // without it, the switch is only repeated
	return id
}

// primaryLostNote is a file in the data directory of a standby that was stopped after its primary
// was lost.
const primaryLostNote = "tanist.primary-lost"

// NotePrimaryLost writes or removes that note.
func (d *Dir) NotePrimaryLost(isLost bool) error {
	if isLost {
		return d.Touch(primaryLostNote)
	}
	return d.Remove(primaryLostNote)
}

// WasPrimaryLost reports whether that note exists.
func (d *Dir) WasPrimaryLost() (bool, error) { return disk.Lookup(d.Under(primaryLostNote)) }
