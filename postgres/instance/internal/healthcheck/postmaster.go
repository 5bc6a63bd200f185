package healthcheck

import (
	"context"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

const cannotServe = "the server cannot serve new clients: %s"

// probePostmaster connects without a login. A starting or stopping server responds too.
func (c *Checkup) probePostmaster(ctx context.Context) []postgres.Ailment {
	if refusal := c.LocalConn.ProbePostmaster(ctx); refusal != "" {
		return healthProblem(postgres.NoNewSessions, cannotServe, strings.TrimSpace(refusal))
	}
	return nil
}
