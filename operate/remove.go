package operate

import (
	"context"
	"fmt"
)

// RemoveOptions guard [Cluster.Remove].
type RemoveOptions struct {
	// Leader must name the member that holds the leader key, if one does. So the zero value removes
	// only a cluster that nobody leads.
	Leader string
}

// Remove deletes all that the store holds about a cluster that is permanently gone. Stop its agents
// first: those that run write their keys again. Data directories and servers stay as they are.
func (c *Cluster) Remove(ctx context.Context, o RemoveOptions) error {
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	if leader := keys.LeaderName(); leader != "" && leader != o.Leader {
		return refuse(WrongState, "%s leads cluster %s", leader, c.name).
			hinted("stop its agents first, or name that leader")
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := c.keys.Remove(ctx); err != nil {
		return withHint(fmt.Errorf("remove cluster %s: %w", c.name, err),
			"some of its keys may be gone: repeat the command")
	}
	return nil
}
