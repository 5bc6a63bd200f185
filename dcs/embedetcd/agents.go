package embedetcd

import (
	"context"
	"encoding/json"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// RecordAgent tells the cluster who runs this member. It waits for a majority.
func (s *Server) RecordAgent(ctx context.Context, agent members.Agent) error {
	if err := s.WaitReady(ctx); err != nil {
		return err
	}
	value, err := json.Marshal(agent)
	if err == nil {
		key := members.AgentKey(uint64(s.etcd.Server.MemberID()))
		_, err = s.etcd.Server.Put(ctx, &pb.PutRequest{Key: key, Value: value})
	}
	if err != nil {
		return fmt.Errorf("embedded etcd: record the agent of this member: %w", err)
	}
	return nil
}

// Agents returns what the members have recorded, as far as it has reached this one. It needs no
// majority.
func (s *Server) Agents(ctx context.Context) ([]members.Agent, error) {
	return whileOpen(ctx, s, func() ([]members.Agent, error) { return s.readAgents(ctx) })
}

// whileOpen runs f, unless etcd is stopping. etcd keeps its database open until f has ended.
func whileOpen[T any](ctx context.Context, s *Server, f func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	s.etcd.Server.GoAttach(func() {
		var err error
		result, err = f()
		done <- err
	})
	select {
	case err := <-done:
		return result, err
	case <-s.done:
		return none, fmt.Errorf("embedded etcd: %w", s.Err())
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

func (s *Server) readAgents(ctx context.Context) (all []members.Agent, _ error) {
	for _, m := range s.etcd.Server.Cluster().Members() {
		var agent members.Agent
		r, err := s.etcd.Server.Range(ctx, &pb.RangeRequest{Key: members.AgentKey(uint64(m.ID)), Serializable: true})
		if err == nil && len(r.Kvs) > 0 {
			err = json.Unmarshal(r.Kvs[0].Value, &agent)
			all = append(all, agent)
		}
		if err != nil {
			return nil, fmt.Errorf("embedded etcd: read which agent runs member %s: %w", m.Name, err)
		}
	}
	return all, nil
}
