package checkup

import (
	"context"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// probePostmaster connects like a new client. A starting or stopping server responds too.
func (c *Checkup) tryDoor(ctx context.Context) []postgres.Ailment {
	if refusal := c.Door.Ring(ctx); refusal != "" {
		return ails(postgres.NoNewSessions, "the server cannot serve new clients: %s", strings.TrimSpace(refusal))
	}
	return nil
}
