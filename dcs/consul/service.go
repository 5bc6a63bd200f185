package consul

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

// Service is a member's entry in Consul's catalog, in Patroni's form: DNS resolves
// primary.SCOPE.service.consul. It is registered with the agent, and never ends a session.
type Service struct {
	Scope, Member   string
	Role            dcs.Role // primary, standby_leader or replica
	ConnURL, APIURL string   // as published in the member key
	Tags            []string // in addition to the role
	CheckInterval   time.Duration
	// TLSServerName is the name that the check of an https API expects. Empty means the host.
	TLSServerName string
	// TTL is that of the leader key. A service whose check fails for five times as long is dropped.
	TTL time.Duration
}

// maxServiceNameLen is the longest name that Patroni gives to a service.
const maxServiceNameLen = 230

// Name is the name under which the cluster is found: the scope, in characters that DNS allows.
func (s Service) Name() string {
	var b strings.Builder
	for _, r := range strings.ToLower(s.Scope) {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', r == '-':
			b.WriteRune(r)
		case r == '.', r == ' ', r == '_':
			b.WriteByte('-')
		default:
			fmt.Fprintf(&b, "u%04d", r)
		}
	}
	name := b.String()
	return name[:min(len(name), maxServiceNameLen)]
}

// ID is the name of this member's entry.
func (s Service) ID() string { return s.Scope + "/" + s.Member }

// registration is the agent's form of a service.
func (s Service) registration() (*api.AgentServiceRegistration, error) {
	conn, err := url.Parse(s.ConnURL)
	if err != nil {
		return nil, fmt.Errorf("read conn_url: %w", err)
	}
	port, err := strconv.Atoi(conn.Port())
	if err != nil {
		return nil, fmt.Errorf("read conn_url: port %q", conn.Port())
	}
	health, err := url.Parse(s.APIURL)
	if err != nil {
		return nil, fmt.Errorf("read api_url: %w", err)
	}
	role := strings.ReplaceAll(string(s.Role), "_", "-")
	// The role takes the place of /patroni, with which each api_url ends: the API may be mounted
	// below a path.
	health.Path = strings.TrimSuffix(strings.TrimSuffix(health.Path, "/"), "/patroni") + "/" + role
	tags := append(append([]string{}, s.Tags...), role)
	if s.Role == dcs.RolePrimary {
		tags = append(tags, "master") // its name before Patroni 4
	}
	return &api.AgentServiceRegistration{
		ID: s.ID(), Name: s.Name(), Address: conn.Hostname(), Port: port, Tags: tags, EnableTagOverride: true,
		Check: &api.AgentServiceCheck{
			HTTP: health.String(), Interval: s.CheckInterval.String(), TLSServerName: s.TLSServerName,
			DeregisterCriticalServiceAfter: (5 * s.TTL).String(),
		},
	}, nil
}

// Register registers the service, or updates its entry.
func (b *Backend) Register(ctx context.Context, s Service) error {
	ctx, end, err := b.life.Begin(ctx, "register")
	if err != nil {
		return err
	}
	defer end()
	r, err := s.registration()
	if err != nil {
		return fmt.Errorf("consul register %s: %w", s.ID(), err)
	}
	return b.do(ctx, request{op: "register", mutates: true, send: func(ctx context.Context) error {
		options := api.ServiceRegisterOpts{ReplaceExistingChecks: true}.WithContext(ctx)
		return b.api.Agent().ServiceRegisterOpts(r, options)
	}})
}

// Deregister removes the service. A missing service is not an error.
func (b *Backend) Deregister(ctx context.Context, s Service) error {
	ctx, end, err := b.life.Begin(ctx, "deregister")
	if err != nil {
		return err
	}
	defer end()
	err = b.do(ctx, request{op: "deregister", mutates: true, send: func(ctx context.Context) error {
		return b.api.Agent().ServiceDeregisterOpts(s.ID(), new(api.QueryOptions).WithContext(ctx))
	}})
	if isStatusError(err, "Unknown service", http.StatusNotFound) {
		return nil
	}
	return err
}

// Registered reports whether the agent has an entry under this member's ID that Register or Patroni
// made. A manual entry has another name, or lacks the tag override. An entry that the token may not
// see counts as absent.
func (b *Backend) Registered(ctx context.Context, s Service) (bool, error) {
	ctx, end, err := b.life.Begin(ctx, "look for a service")
	if err != nil {
		return false, err
	}
	defer end()
	var found *api.AgentService
	err = b.do(ctx, request{op: "look for a service", send: func(ctx context.Context) (err error) {
		found, _, err = b.api.Agent().Service(s.ID(), new(api.QueryOptions).WithContext(ctx))
		return err
	}})
	if isStatusError(err, "", http.StatusNotFound, http.StatusForbidden) {
		return false, nil
	}
	return found != nil && found.Service == s.Name() && found.EnableTagOverride, err
}
