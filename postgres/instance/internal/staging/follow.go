package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Branch implements restore.Service.
func (s *Stager) Branch(_ context.Context, id string, b restore.Branch) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	j := s.waiting
	if st := s.Status(); j == nil || st.ID != id || st.State != restore.Done {
		return errors.New("this member has no copy that waits for that restore")
	}
	if len(b.History) == 0 || b.Stop == "" || b.Stop != j.result.Stop {
		return fmt.Errorf("its replay has ended with %q, and the leader's with %q", j.result.Stop, b.Stop)
	}
	s.waiting = nil
	s.update(func(st *restore.Status) { st.State = restore.Working })
	s.inBackground(func(ctx context.Context) {
		err := j.protecting(ctx, func(ctx context.Context) error { return j.follow(ctx, b) })
		s.finish(j.result, errors.Join(err, j.remove()))
	})
	return nil
}

// follow moves a standby's copy to the timeline of the leader's.
func (j *job) follow(ctx context.Context, b restore.Branch) error {
	j.step(fmt.Sprintf("moving the copy to timeline %d", b.Timeline))
	fork := b.History[len(b.History)-1].LSN
	err := j.cutWAL(ctx, fork, b)
	if err == nil {
		err = j.writeHistories(b)
	}
	if err == nil {
		err = j.replayCheckpoint(ctx, postgres.Position{Timeline: b.Timeline, LSN: fork})
	}
	if err != nil {
		return fmt.Errorf("move the copy to timeline %d: %w", b.Timeline, err)
	}
	return j.publish(b, nil)
}

// cutWAL gives the copy the first segment of the new timeline as a promotion makes it: the old one
// up to the fork, the leader's checkpoint, and zeros after that. PostgreSQL then prefers that file
// to the old segment in the archive.
func (j *job) cutWAL(ctx context.Context, fork postgres.LSN, b restore.Branch) error {
	control, err := j.data.ReadControl(ctx)
	if err != nil {
		return err
	}
	if control.State != postgres.ControlShutDownInRecovery || control.MinRecoveryEnd > fork {
		return fmt.Errorf("it is %s at %s, and the timeline begins at %s", control.State, control.MinRecoveryEnd, fork)
	}
	start, source := j.segmentStart(fork), ""
	files := disk.Glob(j.data.Under("pg_wal"), "*") // sorted, so the newest timeline comes last
	var beyond []string
	for _, path := range files {
		_, at, err := postgres.ParseWALFileName(filepath.Base(path), control.WALSegmentSize)
		if err == nil && at == start {
			source = path
		}
		if err == nil && at >= start {
			beyond = append(beyond, filepath.Join("pg_wal", filepath.Base(path)))
		}
	}
	wal, err := readPrefix(source, int(fork-start))
	if err != nil {
		return err
	}
	if err := j.writeSegments(b.Timeline, start, append(wal, b.Checkpoint...)); err != nil {
		return err
	}
	return j.data.Remove(beyond...)
}

// readPrefix returns the first n bytes of a segment.
func readPrefix(path string, n int) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the last replayed segment: %w", err)
	}
	defer f.Close()
	prefix := make([]byte, n)
	if _, err := io.ReadFull(f, prefix); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return prefix, nil
}

// writeSegments writes WAL that begins with a segment, and fills the last one with zeros.
func (j *job) writeSegments(t postgres.Timeline, start postgres.LSN, wal []byte) error {
	size := j.control.WALSegmentSize
	for at := 0; at < len(wal); at += size {
		name, err := postgres.WALFileName(t, start+postgres.LSN(at), size)
		if err != nil {
			return err
		}
		segment := make([]byte, size)
		copy(segment, wal[at:])
		if err := disk.Write(j.data.Under("pg_wal/"+name), segment, j.data.FileMode()); err != nil {
			return err
		}
	}
	return nil
}

// replayCheckpoint runs the private server once more, through the checkpoint at the fork. A standby
// replays from its last checkpoint at each start, and streams only after that. Without this step a
// strict cluster would wait after the switch for up to max_wal_size of WAL to be replayed again.
func (j *job) replayCheckpoint(ctx context.Context, fork postgres.Position) error {
	again := *j
	again.Timeline, again.Target, again.archive = fork.Timeline, restore.Target{LSN: fork.LSN}, nil
	server, err := again.startServer(ctx)
	if err != nil {
		return err
	}
	defer server.close()
	if err := cmp.Or(server.awaitShutdown(), ctx.Err()); err != nil {
		return err
	}
	return j.unlockTablespaces()
}
