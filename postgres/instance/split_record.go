package instance

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// splitPlan is what a start needs to get past a datadir.SplitRecord without asking the upstream.
type splitPlan struct {
	upstream  postgres.Lineage
	histories map[postgres.Timeline]string // the files of the timelines that follow the record
}

// noteSplitRecord looks for a datadir.SplitRecord on the way to the timeline of conn's server, and
// leaves it to the next start. It returns postgres.Lineage.RestartAt.
func (i *Instance) noteSplitRecord(ctx context.Context, conn postgres.Conn, l postgres.Lineage) (postgres.LSN, error) {
	i.split = nil
	if len(l.History) == 0 || !disk.MayExist(i.data.ControlPath()) {
		return 0, nil
	}
	var split *datadir.SplitRecord
	control, err := i.data.ReadControl(ctx)
	if err == nil {
		split, err = i.data.FindSplitRecord(control, l)
	}
	if err != nil {
		i.log.Info("it is unknown whether our WAL ends with an unfinished record", "error", err)
	}
	if split == nil {
		return 0, nil
	}
	plan := &splitPlan{upstream: l, histories: map[postgres.Timeline]string{}}
	for t := split.At.Timeline + 1; t <= split.Next; t++ {
		switch text, err := sqlresult.HistoryFile(ctx, conn, t); {
		case err == nil:
			plan.histories[t] = text
		case sqlresult.Code(err) != postgres.CodeUndefinedFile:
			return 0, fmt.Errorf("fetch the history of timeline %d: %w", t, err)
		case !disk.MayExist(i.data.HistoryPath(t)):
			return 0, nil // it cannot stream at all: see isHistoryMissing
		}
	}
	if i.split = plan; i.server.Running() == nil {
		return 0, nil
	}
	return split.At.LSN, nil
}

// passSplitRecord prepares pg_wal so that the standby streams the upstream's timeline from its
// beginning. It checks again, as the data may have changed since noteSplitRecord. After an error
// the standby must not stream: it would acknowledge commits beyond a gap.
func (i *Instance) passSplitRecord(control *postgres.Control) error {
	split, err := i.data.FindSplitRecord(control, i.split.upstream)
	if err != nil {
		return err
	}
	if split != nil {
		for t, text := range i.split.histories {
			if err := disk.Write(i.data.HistoryPath(t), []byte(text), i.data.FileMode()); err != nil {
				return fmt.Errorf("write the history of timeline %d: %w", t, err)
			}
		}
		if err := i.data.BeginTimeline(*split); err != nil {
			return fmt.Errorf("create the first WAL segment of timeline %d: %w", split.Next, err)
		}
		i.log.Info("skipping the unfinished last record of a timeline", "at", split.At, "next", split.Next)
	}
	i.split = nil
	return nil
}
