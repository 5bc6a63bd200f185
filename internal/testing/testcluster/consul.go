//go:build linux

package testcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// Consul is a real Consul datacenter. A configuration names one agent, so each node uses one, as it
// would use the agent on its own host. Without Options.ConsulAgents, that agent is a server.
type Consul struct {
	ensemble
	agents        ensemble // those that are no servers, one for each node
	http          *http.Client
	raftAddresses []string // host:port by which the servers know each other
}

// newConsul configures the servers and does not start them.
func (c *Cluster) newConsul() (*Consul, error) {
	s := &Consul{http: &http.Client{Transport: &http.Transport{DialContext: c.Dial, DisableCompression: true}}}
	o := launcher.ConsulOptions{
		Servers: c.Servers,
		Config:  map[string]any{"connect": map[string]any{"enabled": false}},
		Client:  s.http,
	}
	if c.ConsulAgents {
		o.Agents = c.Options.Nodes
	}
	agents, err := launcher.PrepareConsul(c.storeHost(), o)
	if err != nil {
		return nil, err
	}
	for _, a := range agents[c.Servers:] {
		s.agents.add(a.Server, c.baseSpec)
	}
	for _, a := range agents[:c.Servers] {
		s.add(a.Server, c.baseSpec)
		s.raftAddresses = append(s.raftAddresses, a.RaftAddress)
	}
	return s, nil
}

// Start implements Store.
func (s *Consul) Start(ctx context.Context) error {
	if err := s.ensemble.Start(ctx); err != nil {
		return err
	}
	return s.agents.Start(ctx)
}

// Section implements Store. A configuration takes only one address, so it gets the first.
func (s *Consul) Section(_ *Node, addresses []string) (string, map[string]any) {
	return "consul", map[string]any{"host": addresses[0]}
}

// Leader implements Store.
func (s *Consul) Leader(ctx context.Context) (int, error) {
	raw, err := tryEachServer(ctx, s.Addresses(), func(ctx context.Context, address string) ([]byte, error) {
		return s.get(ctx, address, "/v1/status/leader")
	})
	if err != nil {
		return 0, err
	}
	i := slices.Index(s.raftAddresses, strings.Trim(string(raw), "\"\n"))
	if i < 0 {
		return 0, fmt.Errorf("the leader of Consul is %s, none of %v", raw, s.raftAddresses)
	}
	return i, nil
}

// CheckVoters fails unless each server votes. Autopilot removes a server that was away, and gives
// its vote back only some time after its return. The removed server does not know that, so this
// uses a request that Consul's leader answers.
func (s *Consul) CheckVoters(ctx context.Context) error {
	var raft struct {
		Servers []struct {
			Address string
			Voter   bool
		}
	}
	raw, err := s.request(ctx, http.MethodGet, "/v1/operator/raft/configuration", "")
	if err := cmp.Or(err, json.Unmarshal(raw, &raft)); err != nil {
		return fmt.Errorf("list Consul's voters: %w", err)
	}
	var voters []string
	for _, server := range raft.Servers {
		if server.Voter {
			voters = append(voters, server.Address)
		}
	}
	if len(voters) < len(s.raftAddresses) {
		return fmt.Errorf("of Consul's servers %v, only %v vote", s.raftAddresses, voters)
	}
	return nil
}

// Get implements Store.
func (s *Consul) Get(ctx context.Context, key string) (*KV, error) {
	var reply []struct {
		Value   []byte
		Session string
	}
	raw, err := s.request(ctx, http.MethodGet, "/v1/kv"+key+"?consistent", "")
	if err != nil || raw == nil {
		return nil, err
	}
	if err := json.Unmarshal(raw, &reply); err != nil || len(reply) != 1 {
		return nil, fmt.Errorf("read Consul's answer: %w: %s", err, raw)
	}
	return &KV{key, string(reply[0].Value), reply[0].Session}, nil
}

// Put implements Store.
func (s *Consul) Put(ctx context.Context, key, value string) error {
	_, err := s.request(ctx, http.MethodPut, "/v1/kv"+key, value)
	return err
}

// Delete implements Store.
func (s *Consul) Delete(ctx context.Context, key string) error {
	_, err := s.request(ctx, http.MethodDelete, "/v1/kv"+key, "")
	return err
}

// SessionTTL implements Store.
func (s *Consul) SessionTTL(ctx context.Context, session string) (time.Duration, error) {
	raw, err := s.request(ctx, http.MethodGet, "/v1/session/info/"+session+"?consistent", "")
	if err != nil {
		return 0, err
	}
	var reply []struct{ TTL string }
	if err := json.Unmarshal(raw, &reply); err != nil || len(reply) == 0 {
		return 0, err
	}
	return time.ParseDuration(reply[0].TTL)
}

// EndSession implements Store.
func (s *Consul) EndSession(ctx context.Context, session string) error {
	_, err := s.request(ctx, http.MethodPut, "/v1/session/destroy/"+session, "")
	return err
}

// Traffic implements Store. Consul counts HTTP requests by path and method, but not bytes.
func (s *Consul) Traffic(ctx context.Context, i int) (Traffic, error) {
	t := Traffic{ByMethod: map[string]float64{}, NoBytes: true}
	raw, err := s.get(ctx, s.servers[i].Address, "/v1/agent/metrics?format=prometheus")
	if err != nil {
		return t, err
	}
	err = forEachSample(raw, func(name string, value float64) {
		isMetricsRequest := strings.HasPrefix(labelValue(name, "path"), "v1_agent_metrics")
		if !strings.HasPrefix(name, "consul_api_http_count{") || isMetricsRequest {
			return
		}
		t.Requests += value
		t.ByMethod[labelValue(name, "method")+" "+labelValue(name, "path")] += value
	})
	return t, err
}

// request sends one request to the first server that responds. For a missing key it returns nil and
// no error.
func (s *Consul) request(ctx context.Context, method, path, body string) ([]byte, error) {
	return tryEachServer(ctx, s.Addresses(), func(ctx context.Context, a string) ([]byte, error) {
		req, err := http.NewRequestWithContext(ctx, method, "http://"+a+path, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		raw, err := fetch(s.http, req)
		if isNotFound(err) {
			return nil, nil
		}
		return raw, err
	})
}

func (s *Consul) get(ctx context.Context, address, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	return fetch(s.http, req)
}

func isNotFound(err error) bool {
	var status *statusError
	return errors.As(err, &status) && status.code == http.StatusNotFound
}

func (s *Consul) close() { s.http.CloseIdleConnections() }
