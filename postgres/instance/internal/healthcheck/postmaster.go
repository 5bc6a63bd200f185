package healthcheck

import (
	"context"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// probePostmaster connects like a new client. A starting or stopping server responds too.
func (c *Checkup) probePostmaster(ctx context.Context) []postgres.Ailment {
	if refusal := c.LocalConn.ProbePostmaster(ctx); refusal != "" {
		return healthProblem(postgres.NoNewSessions,
			"the server cannot serve new clients: %s", strings.TrimSpace(refusal))
	}
	return nil
}
