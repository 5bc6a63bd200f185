package instance

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
)

// slotCopyTimeout bounds how long a start waits for the files of the primary's logical slots.
const slotCopyTimeout = 15 * time.Second

// copySlots copies the logical slots that t names before a start as a standby. A slot that cannot
// be copied does not keep the server from starting.
func (i *Instance) copySlots(ctx context.Context, control *postgres.Control, t postgres.Task) {
	if len(t.Copy) == 0 {
		return
	}
	states, err := i.fetchSlots(ctx, control, t)
	if err != nil {
		session.LogFailure(ctx, i.log, "logical replication slots could not be copied from the leader", err,
			"slots", t.Copy)
	}
	s, _ := i.conf.Current()
	limit, _ := strconv.Atoi(s.Controlled["max_replication_slots"]) // 0 if it is not set
	if err := i.slots.Install(states, limit); err != nil {
		i.log.Warn("copies of logical replication slots could not be installed", "slots", t.Copy, "error", err)
	}
}

// fetchSlots returns the state files of the slots that can be decoded here, and puts their
// snapshots in place.
func (i *Instance) fetchSlots(
	ctx context.Context, control *postgres.Control, t postgres.Task,
) (map[string][]byte, error) {
	source := cmp.Or(t.CopyFrom, t.Upstream)
	if source == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, slotCopyTimeout)
	defer cancel()
	conn, err := i.roles.OpenSource(ctx, source)
	if err != nil {
		return nil, err
	}
	defer sqlresult.Close(conn)
	states, err := readSlotStates(ctx, conn, t)
	for name, state := range states {
		restart := postgres.LSN(binary.NativeEndian.Uint64(state[restartLSNOffset:]))
		if !i.hasWALFrom(control, restart) {
			i.log.Info("a logical slot is not copied yet: its consumer needs WAL that is not here", "slot", name)
			delete(states, name)
		} else if errSnapshot := i.copySnapshot(ctx, conn, name, restart); errSnapshot != nil {
			err = errors.Join(err, fmt.Errorf("slot %s: copy its snapshot: %w", name, errSnapshot))
			delete(states, name)
		}
	}
	return states, err
}

// restartLSNOffset is the offset of restart_lsn in a slot's state file, in PostgreSQL 14 to 19.
const restartLSNOffset = 96

// readSlotStates reads the state files of logical slots as the primary has them on its disk.
// Without t.CopyFrom it skips failover slots that are not in t.CopySynced: PostgreSQL copies them.
func readSlotStates(ctx context.Context, conn postgres.Conn, t postgres.Task) (map[string][]byte, error) {
	var names []string
	for _, n := range t.Copy {
		names = append(names, postgres.QuoteLiteral(n))
	}
	rows, err := conn.Query(ctx, `SELECT slot_name, pg_catalog.encode(
			pg_catalog.pg_read_binary_file('pg_replslot/' || slot_name || '/state', 0, 65536, false), 'hex'),
			to_jsonb(s) @> '{"synced": true}', to_jsonb(s) @> '{"failover": true}'
		FROM pg_catalog.pg_replication_slots s
		WHERE NOT pg_catalog.pg_is_in_recovery() AND slot_type = 'logical' AND NOT temporary
			AND wal_status <> 'lost' AND slot_name IN (`+strings.Join(names, ", ")+")")
	if err != nil {
		return nil, err
	}
	states := map[string][]byte{}
	var errs []error
	for _, cols := range rows {
		r := &sqlresult.Row{Cols: cols}
		name := r.Text()
		state, err := hex.DecodeString(r.Text())
		isSynced, isFailover := r.Bool(), r.Bool()
		wantSynced := isFailover && t.CopyFrom == nil
		if wantSynced && !slices.Contains(t.CopySynced, name) {
			continue
		}
		if err == nil && isSynced != wantSynced {
			state, err = slots.WithSynced(state, wantSynced)
		}
		if err == nil && len(state) < restartLSNOffset+8 {
			err = fmt.Errorf("its state file has only %d bytes", len(state))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("slot %s: %w", name, err))
			continue
		}
		states[name] = state
	}
	return states, errors.Join(errs...)
}

// hasWALFrom reports whether the local WAL reaches back to a position. The WAL of a clone begins
// with its backup. WAL that the start will replay counts, even if it has not arrived yet.
func (i *Instance) hasWALFrom(control *postgres.Control, from postgres.LSN) bool {
	if start, err := i.data.ReplaysFrom(control); err == nil && from >= start {
		return true
	}
	file, err := postgres.WALFileName(1, from, control.WALSegmentSize)
	if err != nil {
		return false
	}
	return len(disk.Glob(i.data.Under("pg_wal"), "????????"+file[8:])) > 0 // on any timeline
}

// maxSnapshotBytes bounds a snapshot file, which has four bytes for each recent change of the
// catalog.
const maxSnapshotBytes = 16 << 20

// copySnapshot copies the snapshot that PostgreSQL has saved at a slot's restart_lsn. Without it,
// decoding waits for the transactions that ran there, and silently skips all commits until then
// (PostgreSQL source: snapbuild.c). A slot that has not moved since its creation has none, and
// needs none.
func (i *Instance) copySnapshot(ctx context.Context, conn postgres.Conn, slot string, restart postgres.LSN) error {
	path := fmt.Sprintf("pg_logical/snapshots/%X-%X.snap", uint32(restart>>32), uint32(restart))
	rows, err := conn.Query(ctx, fmt.Sprintf(`SELECT restart_lsn = '%s',
			pg_catalog.encode(pg_catalog.pg_read_binary_file('%s', 0, %d, true), 'hex')
		FROM pg_catalog.pg_replication_slots WHERE slot_name = %s`,
		restart, path, maxSnapshotBytes, postgres.QuoteLiteral(slot)))
	if err != nil {
		return err
	}
	if len(rows) != 1 {
		return errors.New("the slot was dropped meanwhile")
	}
	r := &sqlresult.Row{Cols: rows[0]}
	unmoved := r.Bool()
	snapshot, err := hex.DecodeString(r.Text())
	switch {
	case err != nil:
		return err
	case len(snapshot) == maxSnapshotBytes:
		return fmt.Errorf("%s has more than %d bytes", path, maxSnapshotBytes)
	case len(snapshot) == 0 && unmoved:
		return nil
	case len(snapshot) == 0:
		return errors.New("the slot has moved meanwhile") // a checkpoint may have removed the file
	}
	path = filepath.Join(i.cfg.DataDir, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return disk.Write(path, snapshot, 0o600)
}
