package members

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Agent is the agent or witness that runs a member, which may have another name. Since 0.4.0 each
// records itself in the store. Later releases read that, so the fields stay.
type Agent struct {
	Scope  string `json:"scope"`
	Name   string `json:"name"`
	APIURL string `json:"api_url,omitempty"` // empty for a witness
}

// AgentKey holds the Agent of the member with this id, as JSON. It lies outside of all namespaces,
// which begin with a slash.
func AgentKey(id uint64) []byte { return fmt.Appendf(nil, "tanist/agent/%x", id) }

// agentOf returns nil if the member has recorded none.
func (c *Cluster) agentOf(ctx context.Context, m Member) (agent *Agent, err error) {
	r, err := tryAll(ctx, c, func(ctx context.Context, conn *grpc.ClientConn) (*pb.RangeResponse, error) {
		return pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: AgentKey(m.ID)})
	})
	if err == nil && len(r.Kvs) > 0 {
		err = json.Unmarshal(r.Kvs[0].Value, &agent)
	}
	if err != nil {
		return nil, fmt.Errorf("etcd: read which agent runs member %s: %w", m.Name, err)
	}
	return agent, nil
}

// memberOf finds the member that an agent runs. One without a record counts by its own name.
func (c *Cluster) memberOf(ctx context.Context, scope, name string) (Member, error) {
	list, err := c.List(ctx)
	if err != nil {
		return Member{}, err
	}
	var unrecorded []Member
	for _, m := range list {
		switch agent, err := c.agentOf(ctx, m); {
		case err != nil:
			return Member{}, err
		case agent != nil && agent.Scope == scope && agent.Name == name:
			return m, nil
		case agent == nil && m.Name != "":
			unrecorded = append(unrecorded, m)
		}
	}
	Look(ctx, unrecorded, c.files)
	var silent []string
	for _, m := range unrecorded {
		if m.Name == name {
			return m, nil
		}
		if !m.Healthy {
			silent = append(silent, m.Name)
		}
	}
	if len(silent) > 0 {
		return Member{}, fmt.Errorf("%w: %s (hint: if that is its embedetcd.name, run tanistctl etcd remove "+
			"with that name; otherwise start that member)", errMayBeAnother, strings.Join(silent, " or "))
	}
	return Member{}, fmt.Errorf("%w %s", ErrUnknownMember, name)
}
