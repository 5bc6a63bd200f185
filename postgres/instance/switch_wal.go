package instance

import (
	"context"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// droppedRecord is the unfinished record at which a promotion has ended the previous timeline. A
// standby that has its first pages may wait until the new WAL has passed it (safety 3.15).
type droppedRecord struct {
	of        postgres.Postmaster
	at, until postgres.LSN
}

// noteDroppedRecord is called after a promotion. An error only means that such a standby is
// restarted instead.
func (i *Instance) noteDroppedRecord(r *process.Run) {
	at, until, err := i.data.DroppedRecord()
	if err != nil {
		i.log.Info("it is unknown whether the previous timeline ends with an unfinished record", "error", err)
	}
	i.dropped.Store(&droppedRecord{r.ID, at, until})
}

// observeDroppedRecord sets Observation.DroppedRecord.
func (i *Instance) observeDroppedRecord(o *postgres.Observation) {
	if d := i.dropped.Load(); d != nil && d.of == *o.Postmaster && o.SQL.Flush < d.until {
		o.DroppedRecord = d.at
	}
}

// switchWAL carries out TaskSwitchWAL.
func (i *Instance) switchWAL(ctx context.Context) error {
	_, err := i.localConn.Query(ctx, "SELECT pg_catalog.pg_switch_wal()")
	return err
}
