//go:build linux

package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// withTool runs f on the first server that answers. Kubernetes has no keys of its own, so the
// harness sees them as tanistctl does.
func withTool[T any](ctx context.Context, k *Kubernetes, f func(context.Context, dcs.Backend) (T, error)) (T, error) {
	servers := k.ensemble.Addresses()
	return tryEachServer(ctx, servers, func(ctx context.Context, address string) (none T, err error) {
		admin := k.admins[slices.Index(servers, address)]
		b, err := kubernetes.New(kubernetes.Config{
			Client: admin.HTTP, URL: admin.URL, Namespace: KubernetesNamespace,
			Labels: map[string]string{"application": "tanist"}, UseEndpoints: k.c.Kind == EndpointsStore,
		})
		if err != nil {
			return none, err
		}
		defer b.Close()
		return f(ctx, b)
	})
}

// Get implements Store.
func (k *Kubernetes) Get(ctx context.Context, key string) (*KV, error) {
	return withTool(ctx, k, func(ctx context.Context, b dcs.Backend) (found *KV, err error) {
		snap, err := b.Read(ctx, key)
		for _, e := range snap.Entries {
			if e.Key == key {
				found = &KV{key, string(e.Value), e.Session}
			}
		}
		return found, err
	})
}

// Put implements Store.
func (k *Kubernetes) Put(ctx context.Context, key, value string) error {
	return k.write(ctx, dcs.Write{Key: key, Value: []byte(value)})
}

// Delete implements Store.
func (k *Kubernetes) Delete(ctx context.Context, key string) error {
	return k.write(ctx, dcs.Write{Key: key, Delete: true})
}

func (k *Kubernetes) write(ctx context.Context, w dcs.Write) error {
	_, err := withTool(ctx, k, func(ctx context.Context, b dcs.Backend) (dcs.Applied, error) {
		return b.Apply(ctx, dcs.Txn{Do: []dcs.Write{w}})
	})
	return err
}

// SessionTTL implements Store.
func (k *Kubernetes) SessionTTL(ctx context.Context, session string) (time.Duration, error) {
	var record struct {
		Metadata kubetest.Meta
		Data     map[string]string
	}
	ns := k.Namespace
	if err := ns.Admin.Do(ctx, http.MethodGet, ns.Path(ns.Objects, k.c.Scope+"-tanist"), nil, &record); err != nil {
		return 0, err
	}
	return time.ParseDuration(cmp.Or(record.Data["ttl."+session], record.Metadata.Annotations["ttl."+session], "0s"))
}

// EndSession implements Store. An operator has no command for it.
func (k *Kubernetes) EndSession(context.Context, string) error {
	return fmt.Errorf("end a session on Kubernetes: %w", errors.ErrUnsupported)
}
