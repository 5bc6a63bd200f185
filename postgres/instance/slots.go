package instance

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
)

// slotPatience bounds the creation of slots by a task that cannot be cancelled any more; KeepSlots makes up for it.
const slotPatience = 10 * time.Second

// KeepSlots does what o says. It implements ha.SlotKeeper. The creation or advance of a logical
// slot that takes longer than ctx goes on in the background. If it fails, the next call that asks
// for it returns the error.
func (i *Instance) KeepSlots(ctx context.Context, o postgres.SlotOrder) error {
	return i.slots.Change(ctx, o, func(name string, _ bool) bool { return slices.Contains(o.Drop, name) })
}

// EnsureSlots creates and drops physical slots so that exactly want exist among those that nobody uses.
//
// Deprecated: it drops slots that others have made. Use KeepSlots.
func (i *Instance) EnsureSlots(ctx context.Context, want []string) error {
	return i.slots.Change(ctx, postgres.SlotOrder{Members: want}, func(name string, physical bool) bool { return physical && !slices.Contains(want, name) })
}

// copyPatience bounds what a start waits for the states of the primary's logical slots.
const copyPatience = 3 * time.Second

// copySlots takes over the logical slots that t names before a start as a standby. What cannot be had does not keep the server from starting.
func (i *Instance) copySlots(ctx context.Context, control *postgres.Control, t postgres.Task) {
	if len(t.Copy) == 0 {
		return
	}
	states, err := i.readSlots(ctx, t)
	maps.DeleteFunc(states, func(name string, state []byte) bool {
		lacking := !i.holdsLog(control, state)
		if lacking {
			i.log.Info("a logical slot is not copied yet: its consumer needs WAL that is not here", "slot", name)
		}
		return lacking
	})
	s, _ := i.conf.Current()
	limit, _ := strconv.Atoi(s.Controlled["max_replication_slots"]) // 0 if it is not set
	if err := errors.Join(err, i.slots.Install(states, limit)); err != nil {
		i.log.Warn("logical replication slots could not be copied from the leader", "slots", t.Copy, "error", err)
	}
}

// restartAt is where the state of a slot says from which position on its consumer needs the log, in
// PostgreSQL 14 to 18.
const restartAt = 96

// holdsLog reports whether our WAL reaches back to what the consumer of a slot needs: a copy of the
// data begins with its backup. WAL that the start will replay counts, also if it has yet to arrive.
func (i *Instance) holdsLog(control *postgres.Control, state []byte) bool {
	if len(state) < restartAt+8 {
		return false
	}
	from := postgres.LSN(binary.NativeEndian.Uint64(state[restartAt:]))
	if start, err := i.data.ReplaysFrom(control); err == nil && from >= start {
		return true
	}
	file, err := postgres.WALFileName(1, from, control.WALSegmentSize)
	if err != nil {
		return false
	}
	there, err := filepath.Glob(filepath.Join(i.cfg.DataDir, "pg_wal", "????????"+file[8:])) // on whatever timeline
	return err == nil && len(there) > 0
}

// readSlots reads the states of logical slots as the primary has them on its disk. Without t.CopyFrom
// it leaves out failover slots: PostgreSQL copies those itself.
func (i *Instance) readSlots(ctx context.Context, t postgres.Task) (map[string][]byte, error) {
	source, kind := t.CopyFrom, ""
	if source == nil {
		source, kind = t.Upstream, ` AND NOT to_jsonb(s) @> '{"failover": true}'`
	}
	if source == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	conn, err := i.roles.OpenRewind(ctx, source)
	if err != nil {
		return nil, err
	}
	defer answer.Close(conn)
	var names []string
	for _, n := range t.Copy {
		names = append(names, postgres.QuoteLiteral(n))
	}
	rows, err := conn.Query(ctx, "SELECT slot_name, pg_catalog.encode(pg_catalog.pg_read_binary_file('pg_replslot/' || slot_name || '/state', 0, 65536, false), 'hex')"+
		`, to_jsonb(s) @> '{"synced": true}'`+
		" FROM pg_catalog.pg_replication_slots s WHERE NOT pg_catalog.pg_is_in_recovery()"+
		" AND slot_type = 'logical' AND NOT temporary AND wal_status <> 'lost'"+kind+
		" AND slot_name IN ("+strings.Join(names, ", ")+")")
	if err != nil {
		return nil, err
	}
	states := map[string][]byte{}
	var errs []error
	for _, cols := range rows {
		r := &answer.Row{Cols: cols}
		name := r.Text()
		state, err := hex.DecodeString(r.Text())
		if synced := r.Bool(); err == nil && synced {
			state, err = slots.Unsynced(state)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("slot %s: %w", name, err))
			continue
		}
		states[name] = state
	}
	return states, errors.Join(errs...)
}
