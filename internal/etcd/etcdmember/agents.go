package etcdmember

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
)

// agentRecords say who runs the members of etcd.
type agentRecords struct {
	own   members.Agent
	known map[string]string // guarded by Member.mu; replaced, never changed
}

// SetAgent says who runs the member. A witness has no apiURL. Call it before Run.
func (m *Member) SetAgent(scope, name, apiURL string) {
	m.agents.own = members.Agent{Scope: scope, Name: name, APIURL: apiURL}
}

// KnownAgents returns the api_url of each agent of our cluster, as the member knew them when it
// started. It needs no majority.
func (m *Member) KnownAgents() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.agents.known
}

// exchangeAgents reads the records of the other agents, and writes ours. It returns when that is
// done, or s or ctx has ended.
func (m *Member) exchangeAgents(ctx context.Context, s *etcdprocess.Process) {
	isOver := func() bool { return s.Err() != nil || ctx.Err() != nil }
	all, err := s.Agents(ctx)
	if err != nil && !isOver() {
		m.log.Warn("the other agents are unknown until the DCS answers", "error", err)
	}
	known := map[string]string{}
	for _, a := range all {
		if a.Scope == m.agents.own.Scope && a.APIURL != "" {
			known[a.Name] = a.APIURL
		}
	}
	m.mu.Lock()
	m.agents.known = known
	m.mu.Unlock()
	// A write fails only while the store takes none, which is reported elsewhere.
	for !isOver() && s.RecordAgent(ctx, m.agents.own) != nil {
		select {
		case <-s.Done():
		case <-ctx.Done():
		case <-time.After(restartInterval):
		}
	}
}
