package operate

import (
	"context"
	"errors"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// If a start fails, the agent starts the server with its previous settings, also at each later
// restart. The member then reports a successful restart, although it has applied nothing.

// fallbackOf says why a member runs with its previous settings. It is empty if it does not.
func fallbackOf(s restclient.Status) string {
	for _, f := range s.TanistFindings {
		if f.Kind == finding.ConfigNotApplied && strings.HasPrefix(f.Message, inspection.FallbackPrefix) {
			return f.Message
		}
	}
	return ""
}

// checkFallback fails if the member has come back with its previous settings, although the restart
// was meant to apply new ones. After another restart, it only warns.
func (c *Cluster) checkFallback(ctx context.Context, m dcs.Member, o RestartOptions) error {
	if m.Data.Tanist == "" { // Patroni has no such fallback
		return nil
	}
	c.observeAgain(ctx, m)
	status, err := c.statusOf(ctx, m)
	switch why, report := fallbackOf(status), reporter(o.Progress); {
	case err != nil:
		report.printf(Warning, m.Name, "%s was restarted, but has not reported its active settings: %v", m.Name, err)
	case why != "" && o.Pending:
		return errors.New(why)
	case why != "":
		report.printf(Warning, m.Name, "%s: %s", m.Name, why)
	}
	return nil
}
