package datadir

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// ControlPath names pg_control.
func (d *Dir) ControlPath() string { return filepath.Join(d.Path, "global", "pg_control") }

// ReadControl reads pg_control, and falls back to pg_controldata. If the configuration names a
// custom pg_controldata, that program is always used.
func (d *Dir) ReadControl(ctx context.Context) (*postgres.Control, error) {
	var c postgres.Control
	ok := false
	if d.Programs.Names[program.ControlData] == "" {
		c, ok = d.peekControl()
	}
	if !ok {
		var err error
		if c, err = d.runControlData(ctx); err != nil {
			return nil, err
		}
	}
	if c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery {
		if end, err := postgres.CheckpointEnd(c.Checkpoint, c.WALSegmentSize, d.walReader(c)); err == nil {
			c.CheckpointEnd = end
		}
	}
	if c.State == postgres.ControlShutDown {
		c.Padding = d.paddingBeforeCheckpoint(&c)
	}
	return &c, nil
}

// runControlData runs pg_controldata.
func (d *Dir) runControlData(ctx context.Context) (postgres.Control, error) {
	out, err := d.controlText(ctx)
	if err != nil {
		return postgres.Control{}, fmt.Errorf("read pg_control: %w: %s", err, program.LastOf(out))
	}
	return postgres.ParseControlData(string(out))
}

func (d *Dir) controlText(ctx context.Context) ([]byte, error) {
	cmd := exec.CommandContext(ctx, d.Programs.Path(program.ControlData), "-D", d.Path)
	cmd.Env = []string{"LC_ALL=C"}
	cmd.WaitDelay = time.Second
	return cmd.CombinedOutput()
}

var minimalWAL = regexp.MustCompile(`(?m)^wal_level setting: +minimal$`)

// HasMinimalWAL reports whether the server last ran with wal_level=minimal. If that cannot be read,
// the start names the problem.
//
// pg_resetwal writes that level too, but with WAL senders, and must not count: it discards commits
// and moves the WAL position forward, so the member would win an election against intact ones.
func (d *Dir) HasMinimalWAL(ctx context.Context, c *postgres.Control) bool {
	if c.MaxWALSenders > 0 { // that level allows none
		return false
	}
	out, err := d.controlText(ctx)
	return err == nil && minimalWAL.Match(out)
}

// walReader reads from the files in pg_wal of the checkpoint's timeline.
func (d *Dir) walReader(c postgres.Control) func(postgres.LSN, int) ([]byte, error) {
	return func(l postgres.LSN, n int) ([]byte, error) {
		name, err := postgres.WALFileName(c.Timeline, l, c.WALSegmentSize)
		if err != nil {
			return nil, err
		}
		f, err := os.Open(filepath.Join(d.Path, "pg_wal", name))
		if err != nil {
			return nil, err
		}
		defer f.Close()
		buf := make([]byte, n)
		_, err = f.ReadAt(buf, int64(l)%int64(c.WALSegmentSize))
		return buf, err
	}
}

// ControlCache avoids running pg_controldata while pg_control does not change.
type ControlCache struct {
	modified time.Time
	inode    uint64
	control  *postgres.Control
}

// mtimeGranularity is the age after which a file's modification time reveals any further change.
// File system clocks are coarse.
const mtimeGranularity = 100 * time.Millisecond

// CachedControl is ReadControl, repeated only when pg_control has changed.
func (d *Dir) CachedControl(ctx context.Context, c *ControlCache) (*postgres.Control, error) {
	info, err := os.Stat(d.ControlPath())
	if err != nil {
		return nil, err
	}
	inode := uint64(0)
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		inode = st.Ino
	}
	if c.control != nil && c.inode == inode && c.modified.Equal(info.ModTime()) {
		return c.control, nil
	}
	control, err := d.ReadControl(ctx)
	if err != nil {
		return nil, err
	}
	*c = ControlCache{modified: info.ModTime(), inode: inode, control: control}
	if age := time.Since(info.ModTime()); age >= 0 && age < mtimeGranularity {
		c.control = nil // may change again without showing: read it once more next time
	}
	return control, nil
}

// states are indexed by their number in pg_control.
var states = []postgres.ControlState{
	postgres.ControlStartingUp, postgres.ControlShutDown,
	postgres.ControlShutDownInRecovery, postgres.ControlShuttingDown,
	postgres.ControlCrashRecovery, postgres.ControlArchiveRecovery, postgres.ControlInProduction,
}

// PeekState reads the cluster state at its place in pg_control, which no major from 14 to 19 has
// moved (PostgreSQL source, pg_control.h: system identifier, two versions, state). It is for
// frequent polling; what is acted upon is then read by ReadControl, which checks the file's
// checksum.
func PeekState(control io.ReaderAt) (postgres.ControlState, error) {
	var raw [20]byte
	if _, err := control.ReadAt(raw[:], 0); err != nil {
		return "", err
	}
	n := binary.NativeEndian.Uint32(raw[16:])
	if int(n) >= len(states) {
		return "", fmt.Errorf("read pg_control: unknown state %d", n)
	}
	return states[n], nil
}

// WritesLastCheckpoint reports whether pg_control says that a primary is in its shutdown
// checkpoint.
func (d *Dir) WritesLastCheckpoint() bool {
	control, err := os.Open(d.ControlPath())
	if err != nil {
		return false
	}
	defer control.Close()
	state, err := PeekState(control)
	return err == nil && state == postgres.ControlShuttingDown
}

// SystemID reads the system identifier at its place in pg_control; "" if it cannot.
func (d *Dir) SystemID() string {
	id, _ := d.ReadSystemID()
	return id
}

// ReadSystemID is like SystemID, but returns "" without an error only if pg_control is missing or
// too short.
func (d *Dir) ReadSystemID() (string, error) {
	control, err := os.Open(d.ControlPath())
	if err != nil {
		return "", disk.AccessFailure(err)
	}
	defer control.Close()
	var raw [8]byte
	if _, err := control.ReadAt(raw[:], 0); err != nil {
		return "", disk.AccessFailure(err)
	}
	return strconv.FormatUint(binary.NativeEndian.Uint64(raw[:]), 10), nil
}

// ReadHistory reads the history file of a timeline; timeline 1 has none. Callers share the result.
func (d *Dir) ReadHistory(t postgres.Timeline) (postgres.History, error) {
	if t <= 1 {
		return nil, nil
	}
	raw, err := os.ReadFile(filepath.Join(d.Path, "pg_wal", postgres.HistoryFileName(t)))
	if err != nil {
		return nil, err
	}
	if last := d.lastHistory.Load(); last != nil && last.text == string(raw) {
		return last.switches, nil
	}
	text := string(raw)
	switches, err := postgres.ParseHistory(text)
	if switches = slices.Clip(switches); err == nil {
		d.lastHistory.Store(&historyFile{text, switches})
	}
	return switches, err
}

// historyFile is kept because each observation reads one, and the flight record holds many.
type historyFile struct {
	text     string
	switches postgres.History
}
