package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
)

// firstMajor is the version of PostgreSQL that the model bootstraps.
const firstMajor = 15

// upgrader serves /upgrade of a member. Each check ends at once.
type upgrader struct {
	host *Host

	// Of the last check, and guarded by the network's lock.
	id     string
	report upgrade.Report
}

func (u *upgrader) Check(_ context.Context, c upgrade.Check) error {
	h := u.host
	h.network.update(func() {
		u.id, u.report = c.ID, upgrade.Report{From: h.network.majorOf(h.systemID())}
		if c.Major <= u.report.From {
			text := fmt.Sprintf("PostgreSQL %d is not newer than the data, which are of %d", c.Major, u.report.From)
			u.report.Problems = []upgrade.Problem{{Text: text}}
			return
		}
		h.server.CheckUpgrade(c.ID)
	})
	return nil
}

func (u *upgrader) Status(context.Context) (s upgrade.Status) {
	u.host.network.update(func() {
		s = upgrade.Status{ID: u.id, Report: u.report, SystemID: u.host.systemID()}
	})
	s.Check.State, s.Statistics.State = upgrade.Done, upgrade.Done
	if s.ID == "" {
		s.Check.State = upgrade.Idle
	}
	return s
}

func (u *upgrader) Discard(_ context.Context, id string) error {
	u.host.network.update(func() {
		if id == "" || id == u.id {
			u.id, u.report = "", upgrade.Report{}
		}
	})
	return nil
}

// CheckStartable passes: all versions are installed on a simulated host.
func (*upgrader) CheckStartable(context.Context, int) error { return nil }

// RemoveFormer has nothing to do: no request shows the directories of an upgrade.
func (*upgrader) RemoveFormer(context.Context) error { return nil }

func (*upgrader) Send(context.Context, string, io.Writer) error {
	return errors.New("simulated standbys do not download the catalog")
}

// majorOf returns the version of the data with that system identifier. It needs the lock.
func (n *Network) majorOf(systemID string) int { return cmp.Or(n.majors[systemID], firstMajor) }

// recordTask keeps what the model does not know of a task that has succeeded: which directories
// were put aside, and the version of new data. It needs the network's lock.
func (h *Host) recordTask(t postgres.Task) {
	switch {
	case t.Kind == postgres.TaskSwitch:
		h.restores.switches[t.Switch.ID] = true
	case t.Kind == postgres.TaskUpgrade && t.Upgrade.Step == postgres.UpgradeConvert:
		if built := h.server.Observe().Upgrade; built != nil {
			h.network.majors[built.SystemID] = t.Upgrade.Major
		}
	}
}
