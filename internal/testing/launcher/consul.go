package launcher

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
)

// ConsulOptions describe a Consul datacenter. Only Client is required.
type ConsulOptions struct {
	Servers int            // 0 means 1
	Agents  int            // agents that are not servers; they follow the servers in the result
	Config  map[string]any // added to each configuration
	TLS     *TLSFiles      // nil for plain HTTP
	Client  *http.Client   // makes the readiness checks

	// Token is a UUID. If set, ACLs deny by default, and this is the management token.
	Token string
}

// Consul is one Consul agent. Its Name is the name of its node.
type Consul struct {
	Server
	URL         string // of the HTTP API
	RaftAddress string // host:port of a server's RPC and Raft
}

// consulPorts are the ports of one agent.
type consulPorts struct{ http, gossip, raft int }

// PrepareConsul configures the agents of a new datacenter.
func PrepareConsul(h Host, o ConsulOptions) ([]*Consul, error) {
	program, err := h.FindTool("consul")
	if err != nil {
		return nil, err
	}
	servers := max(o.Servers, 1)
	free, err := h.FreePorts(3 * (servers + o.Agents))
	if err != nil {
		return nil, err
	}
	var ports []consulPorts
	for p := range slices.Chunk(free, 3) {
		ports = append(ports, consulPorts{http: p[0], gossip: p[1], raft: p[2]})
	}
	var join []string
	for _, p := range ports[:servers] {
		join = append(join, h.address(p.gossip))
	}
	var agents []*Consul
	for i, p := range ports {
		a := &Consul{Server: h.newServer("consul", "c"+strconv.Itoa(i), p.http), RaftAddress: h.address(p.raft)}
		a.URL = urlScheme(o.TLS) + "://" + a.Address
		a.CheckReady = func(ctx context.Context) error { return a.checkRegistered(ctx, o) }

		config := a.baseConfig(h, o, p, join)
		if i < servers {
			config["server"], config["bootstrap_expect"] = true, servers
		}
		maps.Copy(config, o.Config)
		raw, err := json.Marshal(config)
		if err != nil {
			return nil, err
		}
		file := a.DataDir + ".json"
		if err := h.writeFile(file, raw); err != nil {
			return nil, err
		}
		a.Args = []string{program, "agent", "-config-file", file}
		agents = append(agents, a)
	}
	return agents, nil
}

// baseConfig is the configuration that servers and other agents share.
func (a *Consul) baseConfig(h Host, o ConsulOptions, p consulPorts, join []string) map[string]any {
	const off = -1
	ports := map[string]int{
		"http": p.http, "serf_lan": p.gossip, "server": p.raft,
		"https": off, "dns": off, "grpc": off, "grpc_tls": off, "serf_wan": off,
	}
	config := map[string]any{
		"node_name":            a.Name,
		"data_dir":             a.DataDir,
		"bind_addr":            h.IP,
		"client_addr":          h.IP,
		"ports":                ports,
		"log_level":            "warn",
		"retry_join":           join,
		"retry_interval":       "250ms",
		"disable_update_check": true,
		"leave_on_terminate":   false,
		"performance":          map[string]any{"raft_multiplier": 1}, // the fastest elections
		"telemetry":            map[string]any{"prometheus_retention_time": "24h", "disable_hostname": true},
	}
	if o.TLS != nil {
		ports["http"], ports["https"] = off, p.http
		config["tls"] = map[string]any{"https": map[string]any{
			"ca_file":         o.TLS.CA,
			"cert_file":       o.TLS.Cert,
			"key_file":        o.TLS.Key,
			"verify_incoming": true,
		}}
	}
	if o.Token != "" {
		config["acl"] = map[string]any{
			"enabled":        true,
			"default_policy": "deny",
			"tokens":         map[string]any{"initial_management": o.Token, "agent": o.Token},
		}
	}
	return config
}

// checkRegistered checks that the servers have a leader and that the agent's node is in their
// catalog. Until then the agent cannot create sessions.
func (a *Consul) checkRegistered(ctx context.Context, o ConsulOptions) error {
	url := a.URL + "/v1/catalog/node/" + a.Name + "?consistent"
	body, err := httpGet(ctx, o.Client, url, http.Header{"X-Consul-Token": {o.Token}})
	if err != nil {
		return err
	}
	var node *struct{}
	if err := json.Unmarshal(body, &node); err != nil {
		return fmt.Errorf("parse Consul's catalog: %w", err)
	}
	if node == nil {
		return fmt.Errorf("node %s is not in Consul's catalog", a.Name)
	}
	return nil
}
