package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/bridge"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// Backend is a dcs.Backend on Kubernetes. It is safe for concurrent use.
type Backend struct {
	cfg      Config
	api      *api.Client
	resource api.Resource
	now      func() time.Time
	life     *adapter.Lifecycle // of the requests for all clusters

	mu       sync.Mutex
	clusters map[string]*bridge.Bridge // by scope; nil after Close
}

var (
	_ dcs.Backend          = (*Backend)(nil)
	_ dcs.QuietWatcher     = (*Backend)(nil)
	_ dcs.NamespaceWatcher = (*Backend)(nil)
	_ dcs.InPod            = (*Backend)(nil)
	_ dcs.Remover          = (*Backend)(nil)
)

var errClosed = errors.New("the backend is closed")

// root is the folder of all clusters.
var root = dcs.Prefix("", "")

// New prepares a backend. It sends nothing: an unreachable server, or a missing right, shows with
// the first request.
func New(cfg Config) (*Backend, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Client == nil {
		return nil, errors.New("kubernetes: Config.Client is missing")
	}
	base, err := url.Parse(cfg.URL)
	if err != nil || base.Host == "" || base.Scheme != "https" && base.Scheme != "http" {
		return nil, invalid("url", redact.Address(cfg.URL), "write it as https://host:port")
	}
	cfg = cfg.withDefaults()
	b := &Backend{
		cfg: cfg, api: &api.Client{HTTP: cfg.Client, URL: base, Namespace: cfg.Namespace},
		resource: api.ConfigMaps, now: time.Now, clusters: map[string]*bridge.Bridge{},
		life: adapter.NewLifecycle(api.StoreName, errClosed),
	}
	if cfg.UseEndpoints {
		b.resource = api.Endpoints
	}
	b.api.IsUrgent = b.leads
	return b, nil
}

// leads reports whether the member leads. Its requests ignore Retry-After: a wait could end its
// authority, and a failover would cost the API server more.
func (b *Backend) leads() bool {
	b.mu.Lock()
	c := b.clusters[b.cfg.Scope]
	b.mu.Unlock()
	return c != nil && c.Leads()
}

func (b *Backend) cluster(scope string) (*bridge.Bridge, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.clusters == nil {
		return nil, api.Failure("request", dcs.ErrUnavailable, errClosed, "")
	}
	if b.clusters[scope] == nil {
		if err := checkScope(scope); err != nil {
			return nil, err
		}
		b.clusters[scope] = bridge.New(b.options(scope))
	}
	return b.clusters[scope], nil
}

func (b *Backend) options(scope string) bridge.Options {
	c := &b.cfg
	o := bridge.Options{
		API: b.api, Resource: b.resource, Scope: scope, Labels: api.Labels{}, PodIP: c.PodIP,
		Roles: bridge.Roles{
			Label: c.RoleLabel, TmpLabel: c.TmpRoleLabel, Bootstrap: c.BootstrapLabels,
			Leader: c.LeaderLabelValue, StandbyLeader: c.StandbyLeaderLabelValue, Follower: c.FollowerLabelValue,
		},
		Now: b.now, Logger: c.Logger,
	}
	maps.Copy(o.Labels, c.Labels)
	o.Labels[c.ScopeLabel] = scope
	if scope == c.Scope {
		o.Pod = c.Name
	}
	for _, p := range c.Ports {
		o.Ports = append(o.Ports, api.Port(p))
	}
	return o
}

// clusterOf returns the cluster that all keys belong to. Without keys it is the member's.
func (b *Backend) clusterOf(keys ...string) (*bridge.Bridge, error) {
	scope := b.cfg.Scope
	for i, key := range keys {
		rest, isBelowRoot := strings.CutPrefix(key, root)
		name, _, isInFolder := strings.Cut(rest, "/")
		if !isBelowRoot || !isInFolder || i > 0 && name != scope {
			return nil, fmt.Errorf("kubernetes: key %q: a request is for the keys of one cluster, below %sSCOPE/",
				key, root)
		}
		scope = name
	}
	return b.cluster(scope)
}

// Read returns every key below prefix, which is in a cluster's folder or is the folder of all
// clusters. The keys of a cluster are from one moment, except for those of Patroni's members.
func (b *Backend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	if prefix == root {
		return b.namespace().Read(ctx)
	}
	c, err := b.clusterOf(prefix)
	if err != nil {
		return dcs.Snapshot{}, err
	}
	return c.Read(ctx, prefix)
}

func (b *Backend) namespace() *bridge.Namespace {
	return &bridge.Namespace{
		API: b.api, Resource: b.resource, ScopeLabel: b.cfg.ScopeLabel, Now: b.now, Life: b.life, Logger: b.cfg.Logger,
		Selector: strings.TrimPrefix(api.Labels(b.cfg.Labels).Selector()+","+b.cfg.ScopeLabel, ","),
		Bridge: func(scope string) *bridge.Bridge {
			c, _ := b.cluster(scope) // an error: the label is no valid scope
			return c
		},
	}
}

// WatchNamespace implements dcs.NamespaceWatcher.
func (b *Backend) WatchNamespace(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	if prefix != root {
		return nil, fmt.Errorf("kubernetes: watch %q: the folder of all clusters is %s", prefix, root)
	}
	return b.namespace().Watch(ctx)
}

// Apply carries out tx, whose keys belong to one cluster.
func (b *Backend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	var keys []string
	for _, c := range tx.If {
		keys = append(keys, c.Key)
	}
	for _, w := range tx.Do {
		keys = append(keys, w.Key)
	}
	c, err := b.clusterOf(keys...)
	if err != nil {
		return dcs.Applied{}, err
	}
	return c.Apply(ctx, tx)
}

// OpenSession starts a session for the keys of Config.Scope.
func (b *Backend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	c, err := b.clusterOf()
	if err != nil {
		return nil, err
	}
	return c.OpenSession(ctx, ttl)
}

// Watch sends a hint for each change below prefix, which is in a cluster's folder.
func (b *Backend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.WatchQuietly(ctx, prefix, "")
}

// WatchQuietly implements dcs.QuietWatcher.
func (b *Backend) WatchQuietly(ctx context.Context, prefix, quiet string) (<-chan dcs.Hint, error) {
	c, err := b.clusterOf(prefix)
	if err != nil {
		return nil, err
	}
	return c.WatchQuietly(ctx, prefix, quiet)
}

// RemoveCluster implements dcs.Remover. Like patronictl, it deletes all ConfigMaps, or Endpoints,
// that have the cluster's labels.
func (b *Backend) RemoveCluster(ctx context.Context, prefix string) error {
	c, err := b.clusterOf(prefix)
	if err != nil {
		return err
	}
	return c.Remove(ctx)
}

// PodUID implements dcs.InPod, for the pod Config.Name. The first answer stays, also when another
// pod gets that name. It is empty for a tool.
func (b *Backend) PodUID(ctx context.Context) (string, error) {
	if b.cfg.Name == "" {
		return "", nil
	}
	c, err := b.clusterOf()
	if err != nil {
		return "", err
	}
	return c.PodUID(ctx)
}

// Close ends all requests and watches. Sessions are left to expire, and the connections to the
// owner of Config.Client.
func (b *Backend) Close() error {
	b.life.End()
	b.life.Wait()
	b.mu.Lock()
	clusters := b.clusters
	b.clusters = nil
	b.mu.Unlock()
	var errs []error
	for _, c := range clusters {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}
