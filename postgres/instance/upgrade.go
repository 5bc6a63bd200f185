package instance

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
)

// Upgrader gives package agent what it needs for the endpoint /upgrade. Call it once.
func (i *Instance) Upgrader(cluster upgrade.Cluster) upgrade.Service {
	i.upgrades.Cluster = cluster
	return i.upgrades
}

// upgrade carries out TaskUpgrade.
func (i *Instance) upgrade(ctx context.Context, t *postgres.UpgradeTask, phase func(postgres.Phase)) error {
	if t == nil || t.Step == postgres.UpgradeLink && i.upgrades.Cluster == nil {
		return errors.New("the task names no step, or the instance knows no cluster")
	}
	if i.server.Running() != nil {
		return errors.New("a server is running on the data directory")
	}
	if t.Step == postgres.UpgradeSwitch {
		if err := i.server.Sweep(ctx, nil); err != nil {
			return err
		}
	}
	step := func(text string) { phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text}) }
	if err := i.upgrades.Run(ctx, *t, step); err != nil || t.Step != postgres.UpgradeSwitch {
		return err
	}
	i.data.Resolve()
	i.loadStateFromDisk()
	return nil
}
