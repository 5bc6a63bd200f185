package setup

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

// check reports what the new member would miss only after a failover, such as the configuration of
// the backup tool. The member works, so only a critical finding is an error.
func (h *host) check(ctx context.Context, cluster *operate.Cluster, name string) error {
	const hint = "run tanistctl doctor to check again"
	d, err := cluster.CheckMember(ctx, name)
	if err != nil {
		return refuse(hint, "%s has joined, but could not be checked: %w", name, err)
	}
	for _, f := range d.Findings {
		h.printFinding(f)
	}
	for _, c := range d.Checks {
		if c.Outcome == operate.CheckUnknown {
			h.printf("not checked: %s: %s", c.Name, c.Detail)
		}
	}
	if d.Status == operate.StatusCritical {
		return hinted.Wrap(fmt.Errorf("%s has joined, but is not ready to take over", name), "fix that, and "+hint)
	}
	if d.Status != operate.StatusOK {
		h.printf("Before you rely on %s, fix that, and %s.", name, hint)
	}
	return nil
}

// reportOtherStarters names the services below the folder root that would start the member's data
// without its agent. A service that had no data, or another port, was not retired.
func (h *host) reportOtherStarters(root string, cfg *config.Config) {
	for _, f := range doctor.OtherStarters(cfg.Name, root, cfg.PostgreSQL.DataDir) {
		h.printFinding(f)
	}
}

func (h *host) printFinding(f finding.Finding) {
	h.printf("%s: %s: %s\n  %s", f.Severity, f.Kind, f.Message, f.Remedy)
}
