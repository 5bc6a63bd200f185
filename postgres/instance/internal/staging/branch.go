package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A copy that is to replace a member's data must never replay the archive beyond its target,
// however it is started later. So the leader's copy is promoted to a new timeline while it is still
// private, and a standby's copy replays the first record of that timeline.

// flushWAL makes a primary archive a commit that is later than any target. It returns the end of
// the completed segments, or 0 if the member's server is no primary.
func (s *Stager) flushWAL(ctx context.Context) (postgres.LSN, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	conn, err := s.LocalConn.Connect(ctx, session.NoTimeout)
	if err != nil && s.LocalConn.Server.Running() == nil {
		return 0, nil // the restore may be needed because the server is down
	}
	if err != nil {
		return 0, err
	}
	defer sqlresult.Close(conn)
	if isStandby, err := sqlresult.InRecovery(ctx, conn); isStandby || err != nil {
		return 0, err
	}
	err = conn.Exec(ctx, "BEGIN READ WRITE; SET LOCAL synchronous_commit = local; SELECT pg_current_xact_id(); COMMIT")
	if err != nil {
		return 0, err
	}
	if err := conn.Exec(ctx, "SELECT pg_switch_wal()"); err != nil {
		return 0, err
	}
	rows, err := conn.Query(ctx, "SELECT pg_current_wal_flush_lsn()")
	if err != nil {
		return 0, err
	}
	row := sqlresult.Row{Cols: rows[0]}
	end := row.LSN()
	return end, row.Err
}

// renewRoles gives the agent's roles their present passwords. The backup may have older ones.
func (j *job) renewRoles(ctx context.Context, server *privateServer) error {
	conn, err := j.Roles.OpenSession(ctx, server.conninfo(j.Roles.Database), session.NoTimeout)
	if err != nil {
		return fmt.Errorf("connect to the copy: %w", err)
	}
	defer sqlresult.Close(conn)
	return j.MakeRoles(ctx, conn)
}

// finishLeader completes the stopped copy of the first leader.
func (j *job) finishLeader(ctx context.Context) error {
	own := j.data.Target()
	// PostgreSQL also lists the timelines that the replay has not reached, with switch points after
	// the last one. pg_rewind and the WAL sender would go by those.
	b := restore.Branch{Timeline: own.Timeline, History: replayedHistory(own.History), Stop: j.result.Stop}
	control, err := j.data.ReadControl(ctx)
	if err != nil {
		return err
	}
	fork := postgres.Position{Timeline: b.Timeline, LSN: j.result.End.LSN}
	if b.Checkpoint, err = j.data.RecordAt(fork, control.WALSegmentSize); err != nil {
		return err
	}
	// The next promotion deals with the segment of the shutdown checkpoint.
	unarchived := []string{postgres.HistoryFileName(b.Timeline)}
	size := postgres.LSN(control.WALSegmentSize)
	for at := j.segmentStart(j.result.End.LSN); at+size <= max(control.Checkpoint, control.CheckpointEnd); at += size {
		name, err := postgres.WALFileName(b.Timeline, at, control.WALSegmentSize)
		if err != nil {
			return err
		}
		unarchived = append(unarchived, name)
	}
	j.result.Branch = &b
	return j.publish(b, unarchived)
}

// writeHistories gives the copy the history of b, and marks all timelines that are no ancestors of
// it as skipped. PostgreSQL looks for the newest timeline number by number, and the history of an
// abandoned one that begins after the fork would hold up the promotion.
func (j *job) writeHistories(b restore.Branch) (err error) {
	for t := postgres.Timeline(2); t < b.Timeline; t++ {
		path := j.data.HistoryPath(t)
		if _, isAncestor := b.History.SwitchPoint(t); !isAncestor &&
			(t > j.control.Timeline || disk.SurelyExists(path)) {
			err = cmp.Or(err, disk.Write(path, []byte(datadir.SkippedMark), j.data.FileMode()))
		}
	}
	return cmp.Or(err, disk.Write(j.data.HistoryPath(b.Timeline), []byte(b.History.String()), j.data.FileMode()))
}

// publish makes the copy a standby of b's timeline, and moves it out of the workspace, where it
// survives the agent. unarchived are the files in pg_wal that the archive does not have.
func (j *job) publish(b restore.Branch, unarchived []string) error {
	err := errors.Join(
		j.writeHistories(b),
		j.markForArchive(unarchived),
		j.removeBackupState(),
		j.draft().RemoveUnlinked(),
		j.data.Touch("standby.signal"),
	)
	if err = cmp.Or(err, j.data.Sync()); err == nil {
		err = layout.Mark(j.preparedPath(j.ID))
	}
	if err == nil {
		err = rename(j.data.Path, j.preparedPath(j.ID))
	}
	if err != nil {
		return fmt.Errorf("prepare the copy for the switch: %w", err)
	}
	return nil
}

// markForArchive queues those files for the archive, and no others. The rest came from there.
func (j *job) markForArchive(unarchived []string) error {
	folder := j.data.Under("pg_wal/archive_status")
	if err := cmp.Or(os.RemoveAll(folder), os.Mkdir(folder, 0o700)); err != nil {
		return err
	}
	marks := map[string]string{}
	entries, err := os.ReadDir(j.data.Under("pg_wal"))
	for _, e := range entries {
		t, _, errName := postgres.ParseWALFileName(e.Name(), j.control.WALSegmentSize)
		if errName == nil && t <= j.Timeline {
			marks[e.Name()] = ".done"
		}
	}
	for _, name := range unarchived {
		marks[name] = ".ready"
	}
	for name, mark := range marks {
		err = cmp.Or(err, os.WriteFile(filepath.Join(folder, name+mark), nil, j.data.FileMode()))
	}
	return err
}

// removeBackupState removes what the backed-up member's agent, the tool and the private server have
// left, and puts the backup's postgresql.auto.conf back.
func (j *job) removeBackupState() error {
	names := []string{"recovery.signal", "postmaster.opts", fetchedFile}
	entries, err := os.ReadDir(j.data.Path)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "tanist.") || strings.HasPrefix(e.Name(), "backup_manifest") {
			names = append(names, e.Name())
		}
	}
	for _, name := range []string{autoConfAside, autoConfOrigin} {
		if disk.MayExist(j.data.Under(name)) {
			err = cmp.Or(err, os.Rename(j.data.Under(name), j.data.Under(autoConf)))
		}
	}
	return cmp.Or(err, j.data.Remove(names...))
}

// rename moves a directory durably.
func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return disk.SyncFolder(filepath.Dir(to))
}
