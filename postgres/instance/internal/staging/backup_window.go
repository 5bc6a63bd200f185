package staging

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
)

// windowTimeout bounds a search for gaps, for which an operator or the next job waits.
const windowTimeout = time.Minute

// CheckArchive implements backup.ArchiveChecker.
func (b Backups) CheckArchive(
	ctx context.Context, settings postgres.BackupTool, q backup.WindowQuery,
) (backup.Window, error) {
	if settings.Name != pgBackRest {
		return backup.Window{}, errors.New("that is possible only with the backup tool pgbackrest")
	}
	r, err := b.newRun(settings, "")
	if err != nil {
		return backup.Window{}, err
	}
	ctx, cancel := withWindowTimeout(ctx)
	defer cancel()
	info, err := r.stanza().Info(ctx)
	if err != nil {
		return backup.Window{}, err
	}
	return r.stanza().Window(ctx, info, q)
}

func withWindowTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, windowTimeout, errors.New("the repository has not answered within a minute"))
}

// excludeGaps lets the coverage begin with the oldest backup that WAL connects to the new one.
func (r *backupRun) excludeGaps(ctx context.Context, c *backup.Coverage, systemID string) {
	ctx, cancel := withWindowTimeout(ctx)
	defer cancel()
	w, err := r.stanza().Window(ctx, r.info, backup.WindowQuery{SystemID: systemID})
	if err != nil {
		r.out.warn("the archive was not checked for gaps: " + redact.Text(err.Error()))
		return
	}
	c.From = w.From
	for _, gap := range w.Gaps {
		r.out.warn("the archive has a gap: " + gap)
	}
}
