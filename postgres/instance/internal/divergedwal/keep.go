// Package divergedwal keeps the part of a server's WAL that a rewind or a new copy is about to
// throw away: another server leads without it, and an operator may want its rows back.
package divergedwal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Keeper keeps discarded WAL in folders of NAME.diverged, beside the data directory. All fields are
// required.
type Keeper struct {
	Data *datadir.Dir
	Conf *conf.Files
	Log  *slog.Logger
}

// keepTimeout bounds how long the copy may delay a member's rejoin.
const keepTimeout = 2 * time.Minute

// Keep copies the WAL of the stopped server that up does not have. It never blocks the repair: what
// cannot be kept is logged.
func (k *Keeper) Keep(ctx context.Context, up *postgres.Lineage, phase func(postgres.Phase)) {
	s, _ := k.Conf.Current()
	if up == nil || s.KeepDiverged == 0 {
		return
	}
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: "keeping the WAL that the leader does not have"})
	ctx, cancel := context.WithTimeoutCause(ctx, keepTimeout, fmt.Errorf("it takes longer than %s", keepTimeout))
	defer cancel()
	if err := k.keep(ctx, *up, s.KeepDiverged); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		k.Log.Warn("discarding WAL that the leader does not have; no copy is kept", "error", err)
	}
}

func (k *Keeper) keep(ctx context.Context, up postgres.Lineage, limit int64) error {
	p, err := k.findDivergedWAL(ctx, up)
	if err != nil || len(p.files) == 0 {
		return err
	}
	if p.bytes() > limit {
		return fmt.Errorf("%d MB of WAL is more than keep_diverged allows (%d MB)", p.bytes()>>20, limit>>20)
	}
	if p.countCommits(ctx, k.Data); p.commits+len(p.prepared) == 0 && p.problem == "" && p.start == p.from {
		return nil // usually just a shutdown checkpoint, which is not worth keeping
	}
	all := datadir.Beside(k.Data.StateDir, k.Data.Path, ".diverged")
	to := filepath.Join(all, p.name())
	if exists, err := disk.Lookup(filepath.Join(to, reportName)); exists || err != nil {
		return err // nil: kept by an earlier attempt
	}
	if err := k.makeSpace(all, to, p, limit); err != nil {
		return err
	}
	if err := k.copy(ctx, p, to); err != nil {
		return errors.Join(err, os.RemoveAll(to))
	}
	k.Log.Warn("discarding transactions that the leader does not have; a copy of their WAL is kept",
		"transactions", p.commits, "prepared", len(p.prepared), "timeline", p.timeline, "from", p.from, "folder", to)
	return nil
}

// makeSpace makes space for p, within the limit and on the disk. The oldest copies are deleted
// first.
func (k *Keeper) makeSpace(all, to string, p *divergedWAL, limit int64) error {
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(all, 0o700)); err != nil {
		return err
	}
	if free := disk.Free(all); free != nil && *free < 4*p.bytes() {
		return fmt.Errorf("%d MB of WAL would take more than a quarter of the free space in %s", p.bytes()>>20, all)
	}
	return dropOldest(all, limit-p.bytes())
}

// copy writes the report last: a folder without one is an incomplete copy.
func (k *Keeper) copy(ctx context.Context, p *divergedWAL, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, name := range p.files {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		if err := disk.CopyNew(filepath.Join(k.Data.Path, "pg_wal", name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	history := postgres.HistoryFileName(p.timeline)
	if err := disk.Copy(filepath.Join(k.Data.Path, "pg_wal", history), filepath.Join(to, history), 0o600); err != nil {
		return err
	}
	return disk.Write(filepath.Join(to, reportName), []byte(p.report(to)), 0o600)
}

// dropOldest deletes the oldest copies until the rest fits in limit.
func dropOldest(all string, limit int64) error {
	entries, err := os.ReadDir(all)
	if err != nil {
		return err
	}
	var sum int64
	for _, e := range newestFirst(entries) {
		path := filepath.Join(all, e.Name())
		if sum += disk.Size(path); sum <= limit {
			continue
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}
