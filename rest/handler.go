package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/postgres"
)

// Store is what the API needs of the consistent store; dcs.Client implements it. Errors wrap the
// Err values of package dcs.
type Store interface {
	// Load reads the whole cluster, linearizably.
	Load(ctx context.Context) (dcs.Cluster, error)
	// PutConfig replaces version prev of the dynamic configuration. If prev is 0, there must be
	// none.
	PutConfig(ctx context.Context, prev dcs.Version, raw []byte) error
	// PutFailover replaces version prev of the failover request with f. prev is 0 if Load returned
	// none.
	PutFailover(ctx context.Context, prev dcs.Version, f dcs.Failover) error
	// ClearFailover withdraws the request if its version is still prev.
	ClearFailover(ctx context.Context, prev dcs.Version) error
}

// Config configures a Handler.
type Config struct {
	Node  ha.Asker
	Store Store
	Peers ha.Peers // asked before a switchover whether a candidate is suitable
	// Patch merges a patch into the dynamic configuration. changed is false if the result is the
	// same. If Patch is nil, Patroni's rules apply.
	Patch func(old, patch []byte) (merged []byte, changed bool, err error)

	// Check returns why a dynamic configuration cannot be used. Such a change is answered with 400
	// and that reason. If Check is nil, only controlled parameters are checked.
	Check func(raw []byte) error

	// Reload serves POST /reload: it reads the program's configuration file again, as SIGHUP does.
	// If it is nil, the response is 501.
	Reload func() error

	// Reexec serves POST /reexec: it replaces the process with the installed program (see
	// ha.Node.Suspend). Just before, it calls accept with that program's release, which sends the
	// response. It returns nil without doing so if that program already runs, and an error to
	// refuse. If it is nil, the response is 501.
	Reexec func(ctx context.Context, accept func(release string)) error

	// Join serves POST /join. The request has come over TLS, and has passed Access.Allowlist and
	// Access.Verify, but has no password: Join must authenticate it. If it is nil, the response
	// is 501.
	Join http.Handler

	// Parameters serves GET /settings: it compares the server's active settings with the configured
	// ones. If it is nil, the response is 501.
	Parameters func(ctx context.Context) ([]postgres.Parameter, error)

	// Warm serves POST /warm: it loads pages into the cache of a standby. If it is nil, the
	// response is 501.
	Warm func(ctx context.Context, pages postgres.CachedPages) (postgres.Warmed, error)

	// Restore serves /restore. Package agent sets it. If it is nil, the response is 501.
	Restore restore.Service

	// BackupTool serves /stanza. Package agent sets it. If it is nil, the response is 501.
	BackupTool backup.Service

	// Upgrade serves /upgrade. Package agent sets it. If it is nil, the response is 501.
	Upgrade upgrade.Service
	// Doctor serves GET /doctor, and tries the logins to the candidate of a switchover. Package
	// agent sets it. If it is nil, the response is 501, and a switchover tries none.
	Doctor doctor.Service

	// Remembered returns the api_url of each member by name. While the node has read no members
	// from the store, the status page and tanistctl ask these. It must not block, and may be nil.
	Remembered func() map[string]string

	// Version is the Patroni version that the API is compatible with. Tools parse it, so it must be
	// three plain numbers. The default is ha.PatroniVersion.
	Version string
	Release string // the tanist release, by default that of this module

	Access Access
	// ServerTokens selects the Server header: "original" (also ""), "minimal" or "productonly".
	ServerTokens string
	HTTPHeaders  map[string]string // added to each answer that has headers
	HTTPSHeaders map[string]string // added under TLS, after those

	Logger *slog.Logger // nil: no logging
}

// Validate returns all missing or invalid fields as one error.
func (c *Config) Validate() error {
	var errs []error
	need := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New(what))
		}
	}
	need(c.Node != nil, "Node is nil")
	need(c.Store != nil, "Store is nil")
	need(c.Peers != nil, "Peers is nil")
	_, err := newRequestPolicy(*c)
	return errors.Join(append(errs, err)...)
}

// Handler serves the API of one node. It is safe for concurrent use. In a server with other pages
// it can be mounted under a prefix:
//
//	// The node's APIURL is then http://HOST:PORT/db/a/patroni.
//	mux.Handle("/db/a/", http.StripPrefix("/db/a", handler))
type Handler struct {
	Config
	policy                 atomic.Pointer[requestPolicy]
	healthEndpoints        []healthEndpoint
	routes                 map[routeKey]route
	cachedHealth           atomic.Pointer[healthSnapshot]
	observationRequestedAt atomic.Int64 // time of the last observation request, in Unix nanoseconds
	pageReport             sharedReport
	limits                 *requestLimits
}

// NewHandler checks cfg and returns its handler. Where Access.Allowlist has names, it waits for the
// name servers, for a few seconds at most.
func NewHandler(cfg Config) (*Handler, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Release = cmp.Or(cfg.Release, version.Release)
	cfg.Version, cfg.Logger = cmp.Or(cfg.Version, ha.PatroniVersion), logqueue.Wrap(cfg.Logger)
	if cfg.Patch == nil {
		cfg.Patch = document.Patch
	}
	h := &Handler{Config: cfg, healthEndpoints: healthTable(), routes: map[routeKey]route{}}
	h.limits = newRequestLimits(connectionLimit(), cfg.Logger)
	f, err := newRequestPolicy(cfg)
	if err != nil {
		return nil, err
	}
	h.setPolicy(f)
	for _, r := range routeTable() {
		h.routes[routeKey{r.method, r.name}] = r
	}
	return h, nil
}

func serverHeader(cfg Config) string {
	switch cfg.ServerTokens {
	case "minimal":
		return "Patroni/" + cfg.Version
	case "productonly":
		return "Patroni"
	}
	return strings.TrimSuffix("tanist/"+cfg.Release, "/") + " Patroni/" + cfg.Version
}

// ServeHTTP implements http.Handler. The first component of the path selects the route, and the
// rest is ignored. A path without a route is a health check.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	policy := h.policy.Load()
	headers := policy.httpHeaders
	if r.TLS != nil {
		headers = policy.httpsHeaders
	}
	maps.Copy(w.Header(), headers)
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if rt, ok := h.routes[routeKey{r.Method, name}]; ok {
		if rt.protection == guarded || rt.protection == returnsKeys && policy.access.GuardKeys {
			if !h.authorize(policy.access, w, r, rt.privilege()) {
				return
			}
			defer keepConnection(r)()
		}
		// Its sender may be a stranger, whose connection gets no precedence.
		if rt.protection == byToken && !h.authorize(policy.access, w, r, rt.privilege()) {
			return
		}
		rt.serve(h, w, r)
		return
	}
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		h.serveHealth(w, r)
	default:
		writeErrorPage(w, http.StatusNotImplemented, "Unsupported method "+r.Method+" of /"+name)
	}
}

// status is never nil.
func (h *Handler) status() *ha.Status {
	if st := h.Node.Status(); st != nil {
		return st
	}
	return &ha.Status{}
}

// storeContext bounds one use of the store.
func (h *Handler) storeContext(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := h.status().Settings.RetryTimeout
	if timeout <= 0 {
		timeout = 10 * time.Second
	}
	return context.WithTimeout(ctx, timeout)
}

// load reads the cluster from the store.
func (h *Handler) load(ctx context.Context) (dcs.Cluster, error) {
	ctx, cancel := h.storeContext(ctx)
	defer cancel()
	return h.Store.Load(ctx)
}

// loadForReader is load for a request that anybody may send. Such requests take turns.
func (h *Handler) loadForReader(ctx context.Context) (dcs.Cluster, error) {
	ctx, cancel := h.storeContext(ctx)
	defer cancel()
	if err := h.limits.storeReads.acquire(ctx); err != nil {
		return dcs.Cluster{}, fmt.Errorf("wait for the reads of other clients: %w", err)
	}
	defer h.limits.storeReads.release()
	return h.Store.Load(ctx)
}
