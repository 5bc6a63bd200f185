package operate

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/fromfile"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Options say where the clusters are, and how their members are reached.
type Options struct {
	// Namespace is the folder of the clusters in the store. If empty, it is [dcs.DefaultNamespace].
	Namespace string
	// Client reaches the members' REST APIs, with the password and certificates that they ask for.
	// If nil, a client without any is used.
	Client *restclient.Client
	// Now is the wall clock, which dates findings. If nil, it is [time.Now].
	Now func() time.Time
	// File is what a configuration file adds. Package clusterfile sets it.
	File fromfile.Facts
}

// Fleet is the clusters of one namespace of a store.
type Fleet struct {
	store dcs.Backend
	opt   Options
}

// New returns the fleet in store. It sends no request. The caller closes the store.
func New(store dcs.Backend, o Options) *Fleet {
	if o.Client == nil {
		o.Client, _ = restclient.New(restclient.Options{}) // it fails only to read certificates
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.File.Parse == nil {
		o.File = fromfile.Facts{Parse: sharedSettings, HealthChecks: haproxy.TLS}
	}
	return &Fleet{store: store, opt: o}
}

// Names lists the clusters, sorted. It reads no values if the store is a [dcs.KeyLister]. A name
// may be that of a few leftover keys, for which [Cluster.Overview] refuses with [UnknownCluster].
func (f *Fleet) Names(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	names, err := dcs.Scopes(ctx, f.store, f.opt.Namespace)
	if err != nil {
		return nil, withHint(err, namespaceHint)
	}
	return names, nil
}

// listTimeout is longer than storeTimeout, as a listing grows with the fleet.
const listTimeout = 30 * time.Second

const namespaceHint = "check that the DCS is running, and that its user may read the whole namespace"

// Cluster returns the handle for the cluster of that name, its scope. It sends no request: the
// methods of a cluster that does not exist return a [*Refusal] of the kind [UnknownCluster].
func (f *Fleet) Cluster(name string) *Cluster {
	return &Cluster{
		name:   name,
		store:  f.store,
		keys:   dcs.NewClient(f.store, dcs.Options{Namespace: f.opt.Namespace, Scope: name}),
		client: f.opt.Client.ForCluster(name),
		now:    f.opt.Now,
		file:   f.opt.File,
	}
}
