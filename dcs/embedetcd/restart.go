package embedetcd

import (
	"context"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// PrepareRestart lets the cluster continue while this member is away for a moment: if it leads, it
// transfers the leadership. It fails if the cluster needs this member for its majority because
// others are down. A cluster of one or two always needs it, and pauses until it is back.
func (s *Server) PrepareRestart(ctx context.Context) error {
	others := s.otherMembers()
	members.Look(ctx, others, s.cfg.ClientTLS)
	var healthy []uint64
	var down []string
	for _, m := range others {
		switch {
		case m.Learner:
		case m.Healthy:
			healthy = append(healthy, m.ID)
		default:
			down = append(down, m.Name)
		}
	}
	if voters := len(healthy) + len(down) + 1; len(down) > 0 && len(healthy) <= voters/2 {
		return fmt.Errorf("the embedded etcd would lose its majority (hint: first bring back %s)",
			strings.Join(down, ", "))
	}
	if !s.Leads() || len(healthy) == 0 {
		return nil
	}
	s.cfg.logger().Info("transferring etcd leadership before a restart", "to", fmt.Sprintf("%x", healthy[0]))
	if err := s.etcd.Server.MoveLeader(ctx, s.etcd.Server.Lead(), healthy[0]); err != nil {
		return fmt.Errorf("transfer the leadership of the embedded etcd: %w", err)
	}
	return nil
}
