package slots

import (
	"context"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// dropIfBeforeOldestWAL drops a slot on a standby if it begins before the oldest file in pg_wal. A
// file's name has a timeline, the upper half of its position, and a segment number.
const dropIfBeforeOldestWAL = `SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM pg_replication_slots
	WHERE slot_name = %s AND pg_catalog.pg_is_in_recovery() AND NOT active AND restart_lsn - '0/0' < (
		SELECT min(('x' || substr(name, 9, 8))::bit(32)::bigint * 4294967296.0 +
			('x' || substr(name, 17, 8))::bit(32)::bigint * pg_size_bytes(current_setting('wal_segment_size')))
		FROM pg_catalog.pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$')`

// advanceLogical moves a logical slot. Patroni copies a slot also to a standby that never had the
// WAL where it begins. Such a copy can neither move nor be decoded, and PostgreSQL does not mark it
// as lost. It is dropped, so that a new one is made.
func (k *Manager) advanceLogical(ctx context.Context, name, database string, to postgres.LSN) error {
	err := unlessInUse(k.execIn(ctx, database, advanceSlot(name, "confirmed_flush_lsn", to)))
	if sqlresult.Code(err) != postgres.CodeUndefinedFile {
		return err
	}
	dropped, errDrop := k.dropCopyWithoutWAL(ctx, name)
	if !dropped {
		return errors.Join(err, errDrop)
	}
	k.Log.Info("dropped a copy of a logical slot that begins before the WAL of this standby", "slot", name)
	return nil
}

func (k *Manager) dropCopyWithoutWAL(ctx context.Context, name string) (dropped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	conn, err := k.LocalConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return false, fmt.Errorf("connect to check the slot's WAL: %w", err)
	}
	defer sqlresult.Close(conn)
	rows, err := conn.Query(ctx, fmt.Sprintf(dropIfBeforeOldestWAL, postgres.QuoteLiteral(name)))
	if err != nil {
		return false, fmt.Errorf("check the slot's WAL: %w", err)
	}
	return len(rows) > 0, nil
}
