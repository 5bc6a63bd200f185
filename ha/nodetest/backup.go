package nodetest

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
)

// newScheduler returns the agent's own scheduler of backups, with a simulated tool.
func (c *Cluster) newScheduler(m *member, log *slog.Logger) *schedule.Scheduler {
	return &schedule.Scheduler{
		Node: m.node, Store: m.client, Tool: &c.backups, Log: cmp.Or(log, slog.New(slog.DiscardHandler)),
		Verify: func(ctx context.Context, member string, _ func(string)) ([]string, error) {
			restored, err := c.Operate().VerifyRestore(ctx, operate.VerifyRestoreOptions{Member: member})
			return restored.Warnings, err
		},
	}
}

// backupTool copies nothing, because a simulated restore finds all rows anyway.
type backupTool struct {
	mu sync.Mutex
	// Backups never expire, so the first one of the present data begins the recovery window.
	systemID string
	first    time.Time
}

func (*backupTool) Check(tool postgres.BackupTool, command string) error {
	if tool.Name == "" && command == "" {
		return errors.New("postgresql.backup_tool is not set (hint: call SetUpBackups, or set it in Options.Config)")
	}
	return nil
}

func (t *backupTool) Prepare(_ context.Context, tool postgres.BackupTool, _ bool) error {
	return t.Check(tool, "")
}

func (t *backupTool) Take(_ context.Context, o backup.Order) (backup.Result, error) {
	if err := t.Check(o.Tool, o.Command); err != nil {
		return backup.Result{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now().UTC()
	if t.systemID != o.SystemID {
		t.systemID, t.first = o.SystemID, now
	}
	return backup.Result{
		Label: now.Format("20060102-150405"), IsComplete: true, Coverage: &backup.Coverage{From: t.first},
	}, nil
}
