// Package clusterfile opens a cluster for package operate from its configuration file, as tanistctl
// does. The file provides the DCS, the REST API's password, and the certificates of tls.secret:
//
//	cluster, err := clusterfile.Open(ctx, "/etc/patroni/patroni.yml", clusterfile.Options{})
//	defer cluster.Close()
//	err = cluster.Switchover(ctx, operate.HandoverOptions{})
//
// It links the clients of all DCS types. To link only one, use [operate.New].
package clusterfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Options are those of [Open]. All are optional.
type Options struct {
	Scope string // the cluster's name, if it is not the file's scope
	// Environ has PATRONI_* variables that override the file, as [os.Environ] returns them.
	Environ []string
	// Kubernetes finds the API server for the section kubernetes: set it to kubeconfig.Connect. It
	// is nil by default, so that other programs do not link client-go.
	Kubernetes func(*config.Kubernetes, *slog.Logger) (client *http.Client, server string, err error)
}

// Cluster is an [operate.Cluster] that owns its connection to the DCS. Its operations know the
// file, so they need no options for the embedded etcd or tls.secret.
type Cluster struct {
	*operate.Cluster

	cfg    *config.Config
	store  dcs.Backend
	client *restclient.Client
	fleet  *operate.Fleet
}

// Open reads the file or directory at path, which is that of a member or of patronictl. A copy on
// another host works too. It writes no file, and does not wait for the DCS: the first operation
// reports one that is unreachable. Open the file again after its secrets have changed.
func Open(ctx context.Context, path string, o Options) (*Cluster, error) {
	cfg, err := load(path, o.Environ)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	scope := cmp.Or(o.Scope, cfg.Scope)
	if scope == "" {
		return nil, hinted.Wrap(fmt.Errorf("%s names no cluster", path), "set scope in it, or Options.Scope")
	}
	if cfg.Kubernetes != nil && o.Kubernetes == nil {
		return nil, hinted.Wrap(errors.New("this program has no client for Kubernetes"),
			"set Options.Kubernetes to kubeconfig.Connect")
	}
	c := &Cluster{cfg: cfg}
	if c.client, err = wire.OperatorClient(cfg); err != nil {
		return nil, fmt.Errorf("create the REST client: %w", err)
	}
	unscoped := *cfg // for Fleet
	unscoped.Scope = ""
	if c.store, err = wire.ToolBackend(&unscoped, o.Kubernetes, nil); err != nil {
		return nil, fmt.Errorf("open the DCS: %w", err)
	}
	if err := wire.RefuseLegacy(ctx, *cfg, scope, c.store); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.fleet = operate.New(c.store, operate.Options{Namespace: cfg.Namespace, Client: c.client, File: wire.Facts(cfg)})
	c.Cluster = c.fleet.Cluster(scope)
	return c, nil
}

func load(path string, environ []string) (*config.Config, error) {
	if _, err := os.Stat(path); err != nil { // config.Load would go on with the environment alone
		return nil, err
	}
	cfg, _, problems := config.Load(config.Options{Path: path, Environ: environ})
	if cfg == nil || !wire.HasWholeStore(cfg) {
		return nil, cmp.Or(problems, wire.ErrNoStore)
	}
	ofAPI, ofStore := wire.ClientProblems(problems, false)
	if err := errors.Join(append(ofAPI, ofStore)...); err != nil {
		return nil, err
	}
	return cfg, wire.AsClient(cfg, "operate")
}

// Close closes the connection to the DCS.
func (c *Cluster) Close() error { return c.store.Close() }

// Fleet returns all clusters of the same DCS and namespace. It shares the connection.
func (c *Cluster) Fleet() *operate.Fleet { return c.fleet }

// RESTClient returns the client for single requests to the members, such as Explain.
func (c *Cluster) RESTClient() *restclient.Client { return c.client.ForCluster(c.Name()) }

// WriteCertificates writes ca.crt into dir, with which clients verify the members of a cluster that
// has tls.secret. If client is not empty, it also writes CLIENT.crt and CLIENT.key. Anyone who has
// that key can change the cluster until the secret is rotated. It refuses to overwrite certificates
// of another origin.
func (c *Cluster) WriteCertificates(dir, client string) error {
	return wire.WriteClientCertificates(c.cfg, dir, client, func(string) {})
}
