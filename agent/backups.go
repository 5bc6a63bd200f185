package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// newScheduler connects the backup schedule to the parts of this member.
func (a *Agent) newScheduler(cfg Config) *schedule.Scheduler {
	verify := func(ctx context.Context, member string, progress func(string)) ([]string, error) {
		client, ok := wrapper.As[*restclient.Client](cfg.Node.Peers)
		if !ok {
			return nil, errors.New("Node.Peers is not a client of the REST API")
		}
		cluster := operate.New(cfg.Store, operate.Options{Namespace: cfg.Namespace, Client: client}).Cluster(cfg.Scope)
		restored, err := cluster.VerifyRestore(ctx, operate.VerifyRestoreOptions{
			Member: member, Progress: func(p operate.Progress) {
				if progress(p.Message); p.Kind == operate.Warning {
					a.log.Warn(p.Message, "event", "backup")
				}
			},
		})
		if hint := operate.Hint(err); hint != "" {
			err = fmt.Errorf("%w (hint: %s)", err, hint)
		}
		return slices.Concat(restored.Warnings, restored.ToolWarnings), err
	}
	return &schedule.Scheduler{Node: a.node, Store: a.store, Tool: a.postgres.BackupTool(), Verify: verify, Log: a.log}
}
