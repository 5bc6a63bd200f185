package instance

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// historyFetchTimeout bounds what a start asks of the leader to get past a datadir.SplitRecord.
const historyFetchTimeout = 10 * time.Second

// noteSplitRecord looks for a datadir.SplitRecord on the way to u's timeline, and leaves it to the
// next start. It returns postgres.Lineage.RestartAt.
func (i *Instance) noteSplitRecord(ctx context.Context, u *postgres.Upstream, l *postgres.Lineage) postgres.LSN {
	i.splitUpstream = nil
	if len(l.History) == 0 || !disk.MayExist(i.data.ControlPath()) {
		return 0
	}
	var split *datadir.SplitRecord
	control, err := i.data.ReadControl(ctx)
	if err == nil {
		split, err = i.data.FindSplitRecord(control, *l)
	}
	if err != nil {
		i.log.Info("it is unknown whether our WAL ends with an unfinished record", "error", err)
	}
	if split == nil {
		return 0
	}
	if i.splitUpstream = u; i.server.Running() == nil {
		return 0
	}
	return split.At.LSN
}

// passSplitRecord prepares pg_wal so that the standby streams u's timeline from its beginning. It
// checks again, as the data or the upstream may have changed since noteSplitRecord.
func (i *Instance) passSplitRecord(ctx context.Context, u *postgres.Upstream, control *postgres.Control) error {
	ctx, cancel := context.WithTimeout(ctx, historyFetchTimeout)
	defer cancel()
	conn, err := i.openUpstreamForTask(ctx, u)
	if err != nil {
		return fmt.Errorf("connect to %s for replication: %w", u.Name, err)
	}
	defer sqlresult.Close(conn)
	l, err := readLineage(ctx, conn)
	if err != nil {
		return fmt.Errorf("read the timeline history of %s: %w", u.Name, err)
	}
	split, err := i.data.FindSplitRecord(control, *l)
	if split == nil {
		return err
	}
	for t := split.At.Timeline + 1; t <= split.Next; t++ {
		if err := i.fetchHistory(ctx, conn, t); err != nil {
			return fmt.Errorf("fetch the history of timeline %d: %w", t, err)
		}
	}
	if err := i.data.BeginTimeline(*split); err != nil {
		return fmt.Errorf("create the first WAL segment of timeline %d: %w", split.Next, err)
	}
	i.log.Info("skipping the unfinished last record of a timeline", "at", split.At, "next", split.Next)
	return nil
}

// fetchHistory copies a missing history file, as a WAL receiver does.
func (i *Instance) fetchHistory(ctx context.Context, conn postgres.Conn, t postgres.Timeline) error {
	if exists, err := disk.Lookup(i.data.HistoryPath(t)); exists || err != nil {
		return err
	}
	text, err := sqlresult.HistoryFile(ctx, conn, t)
	if err != nil {
		return err
	}
	return disk.Write(i.data.HistoryPath(t), []byte(text), i.data.FileMode())
}
