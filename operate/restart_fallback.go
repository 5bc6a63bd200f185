package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

// checkFallback fails unless the member has come back with its current settings, if the restart was
// meant to apply them. After another restart, it only warns.
func (c *Cluster) checkFallback(ctx context.Context, m dcs.Member, o RestartOptions) error {
	if m.Data.Tanist == "" { // Patroni has no such fallback
		return nil
	}
	err := c.confirmSettings(ctx, m)
	if err == nil || o.Pending {
		return err
	}
	reporter(o.Progress).printf(Warning, m.Name, "%s: %v", m.Name, err)
	return nil
}

// confirmSettings returns nil if the member says that it runs with its current settings.
func (c *Cluster) confirmSettings(ctx context.Context, m dcs.Member) error {
	c.observeAgain(ctx, m)
	var status restclient.Status
	var problem error
	hasAnswered, err := poll(ctx, memberPollInterval, pendingTimeout, func() (bool, error) {
		status, problem = c.statusOf(ctx, m)
		return problem == nil, nil
	})
	if !hasAnswered {
		return fmt.Errorf("it was restarted, but has not reported its active settings: %w", cmp.Or(err, problem))
	}
	if why := fallbackOf(status); why != "" {
		return errors.New(why)
	}
	return nil
}
