package servertest

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"time"
)

// Leader returns the server that s reports as the leader, or nil if that is none of servers.
func (s *Consul) Leader(ctx context.Context, servers []*Consul) (*Consul, error) {
	var address string
	if err := s.requestJSON(ctx, http.MethodGet, "/v1/status/leader", nil, &address); err != nil {
		return nil, err
	}
	for _, other := range servers {
		if other.config.RaftAddress == address {
			return other, nil
		}
	}
	return nil, nil
}

// Token creates a token with the given ACL policy rules.
func (s *Consul) Token(ctx context.Context, name, rules string) (string, error) {
	policy := map[string]string{"Name": name, "Rules": rules}
	if err := s.requestJSON(ctx, http.MethodPut, "/v1/acl/policy", policy, nil); err != nil {
		return "", err
	}
	token := map[string]any{"Policies": []map[string]string{{"Name": name}}}
	var created struct{ SecretID string }
	err := s.requestJSON(ctx, http.MethodPut, "/v1/acl/token", token, &created)
	return created.SecretID, err
}

// Leave makes the agent leave the cluster gracefully, which ends its process.
func (s *Consul) Leave(ctx context.Context) error {
	return s.requestJSON(ctx, http.MethodPut, "/v1/agent/leave", nil, nil)
}

// ConsulSession is one session as Consul shows it.
type ConsulSession struct {
	ID, Name, Node, TTL, Behavior string
	LockDelay                     time.Duration
	NodeChecks                    []string
}

// Session reads a session with a consistent read. It returns nil if there is none.
func (s *Consul) Session(ctx context.Context, id string) (*ConsulSession, error) {
	var found []ConsulSession
	err := s.requestJSON(ctx, http.MethodGet, "/v1/session/info/"+id+"?consistent", nil, &found)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// EndSession ends a session as an operator does.
func (s *Consul) EndSession(ctx context.Context, id string) error {
	return s.requestJSON(ctx, http.MethodPut, "/v1/session/destroy/"+id, nil, nil)
}

// ConsulKV is one key as Consul shows it.
type ConsulKV struct {
	Key, Session string
	Value        []byte
	Flags        uint64
	CreateIndex  uint64
	ModifyIndex  uint64
	LockIndex    uint64
}

// Get reads one key with a consistent read. It returns nil if there is none.
func (s *Consul) Get(ctx context.Context, key string) (*ConsulKV, error) {
	var found []ConsulKV
	if err := s.requestJSON(ctx, http.MethodGet, "/v1/kv/"+key+"?consistent", nil, &found); err != nil {
		if strings.Contains(err.Error(), "404") {
			return nil, nil
		}
		return nil, err
	}
	return &found[0], nil
}

// Do sends any API request with the management token. in and out are JSON and may be nil.
func (s *Consul) Do(ctx context.Context, method, path string, in, out any) error {
	return s.requestJSON(ctx, method, path, in, out)
}

// Requests counts the HTTP requests that the process has served since its start, from its own
// metrics. The keys are method and path as Consul names them ("GET v1_kv_", "PUT v1_txn"). Consul
// does not count bytes.
func (s *Consul) Requests(ctx context.Context) (map[string]int, error) {
	resp, err := s.request(ctx, http.MethodGet, "/v1/agent/metrics?format=prometheus", nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	counts := map[string]int{}
	err = Count(resp.Body, "consul_api_http_count", func(label func(string) string, n int) {
		counts[label("method")+" "+label("path")] += n
	})
	return counts, err
}

// Clear removes all keys.
func (s *Consul) Clear(ctx context.Context) error {
	return s.requestJSON(ctx, http.MethodDelete, "/v1/kv/?recurse", nil, nil)
}

// Snapshot returns a backup of the servers' state.
func (s *Consul) Snapshot(ctx context.Context) ([]byte, error) {
	resp, err := s.request(ctx, http.MethodGet, "/v1/snapshot", nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

// RestoreSnapshot restores the servers' state from a backup.
func (s *Consul) RestoreSnapshot(ctx context.Context, snapshot []byte) error {
	resp, err := s.request(ctx, http.MethodPut, "/v1/snapshot", bytes.NewReader(snapshot))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// Put writes a key without a session.
func (s *Consul) Put(ctx context.Context, key, value string) error {
	resp, err := s.request(ctx, http.MethodPut, "/v1/kv/"+key, strings.NewReader(value))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
