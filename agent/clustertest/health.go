package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/localcluster"
	"github.com/tanist-ha/tanist/operate"
)

// retry calls attempt until it succeeds. It gives up at once if an agent has exited.
func (c *Cluster) retry(t testing.TB, step string, attempt func(context.Context) error) {
	t.Helper()
	for end, tick := time.Now().Add(stepTimeout), time.Tick(200*time.Millisecond); ; <-tick {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		err := attempt(ctx)
		cancel()
		if h := c.hosts.Exited(); h != nil {
			t.Fatalf("clustertest: %s: the agent of %s has exited", step, h.Name)
		}
		if err == nil || time.Now().After(end) {
			check(t, step, err)
			return
		}
	}
}

// healthyPrimary returns the primary if a standby could take over from it. It asks the members,
// because the DCS keeps the keys of a crashed one until they expire.
func (c *Cluster) healthyPrimary(ctx context.Context) (string, error) {
	o, err := c.operator.Overview(ctx)
	if err != nil {
		return "", err
	}
	if leader := c.hosts.Named(o.Leader); leader == nil || leader == c.crashed {
		return "", errors.New("no running member is the leader")
	}
	needsSync := o.Synchronous
	for _, h := range c.hosts {
		if h == c.crashed {
			continue
		}
		i := slices.IndexFunc(o.Members, func(m operate.Member) bool { return m.Name == h.Name })
		if i < 0 || h.Name != o.Leader && o.Members[i].State != "streaming" {
			return "", fmt.Errorf("the DCS does not show %s as streaming", h.Name)
		}
		if err := c.checkMember(ctx, h, h.Name == o.Leader); err != nil {
			return "", fmt.Errorf("%s: %w", h.Name, err)
		}
		role := o.Members[i].Role
		needsSync = needsSync && role != operate.SyncStandby && role != operate.QuorumStandby
	}
	if needsSync {
		return "", errors.New("no standby is synchronous")
	}
	return o.Leader, nil
}

func (c *Cluster) checkMember(ctx context.Context, h *localcluster.Host, isLeader bool) error {
	st, err := c.client.Status(ctx, h.APIURL())
	if err != nil {
		return err
	}
	hasRole := st.ReplicationState == "streaming"
	if isLeader {
		hasRole = st.Role == dcs.RolePrimary && st.TanistLeads
	}
	if !hasRole || st.State != dcs.StateRunning || st.TanistTask != "" {
		return errors.New(st.TanistReason)
	}
	return nil
}
