// Package bridge joins the record of one cluster with Patroni's objects, so that members of both
// programs can serve the cluster together. Safety 18 has the argument.
//
// The gate is Patroni's leader object. A leader holds it in addition to the leader key of the
// record. The record is current while no other program has taken the gate; otherwise the keys that
// Patroni knows are read from its objects.
package bridge

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/record"
)

// Options describe one cluster, and the member if there is one.
type Options struct {
	API      *api.Client
	Resource api.Resource // ConfigMaps or Endpoints
	Scope    string
	Labels   api.Labels // with the scope label
	Pod      string     // the member's; empty for a tool
	Roles    Roles
	PodIP    string // empty: the pod's
	Ports    []api.Port
	Now      func() time.Time // a monotonic clock
	Logger   *slog.Logger
}

// Bridge is a dcs.Backend for one cluster. Keys outside that cluster's folder are only in the
// record.
type Bridge struct {
	Options
	prefix string
	names  objectNames
	record *record.Record
	life   *adapter.Lifecycle

	gateLock  lock        // held from a change of the record until Patroni's objects agree
	releasing atomic.Bool // we have deleted the leader key, or may have, and the gate is not cleared
	hadRecord atomic.Bool

	podLock       lock // held while pods are written
	podsOutdated  chan struct{}
	statusWritten time.Time // under podLock

	mu       sync.Mutex
	objects  cache // Patroni's
	pods     cache
	self     *api.Object      // our pod, with spec and status
	foreign  record.Countdown // of the gate
	versions map[string]dcs.Entry
	warned   map[string]string // the last error, by message
	watches  map[*watch]bool   // those that run; true if one leaves out the record
	position position          // our last brief write
}

type objectNames struct{ record, gate, config, sync, failover string }

var errClosed = errors.New("the backend is closed")

// New sends nothing.
func New(o Options) *Bridge {
	b := &Bridge{
		Options: o,
		prefix:  dcs.Prefix("", o.Scope),
		names: objectNames{
			record: o.Scope + "-tanist", gate: o.Scope + "-leader", config: o.Scope + "-config",
			sync: o.Scope + "-sync", failover: o.Scope + "-failover",
		},
		life:     adapter.NewLifecycle(api.StoreName, errClosed),
		gateLock: make(lock, 1), podLock: make(lock, 1), podsOutdated: make(chan struct{}, 1),
		versions: map[string]dcs.Entry{}, warned: map[string]string{}, watches: map[*watch]bool{},
	}
	if o.Resource == api.Endpoints {
		b.names.gate = o.Scope
	}
	b.record = record.New(record.Options{
		API: o.API, Resource: o.Resource, Name: b.names.record, Labels: o.Labels,
		Owner: b.ensureConfig, Changed: b.recordChanged, Answered: b.writeAnswered, Now: o.Now, Logger: o.Logger,
	})
	if o.Pod != "" {
		b.life.Go(func() { b.record.EndOverdueSessions(b.life.Context()) })
		b.life.Go(func() { b.maintainPods(b.life.Context()) })
	}
	return b
}

func (b *Bridge) recordChanged() {
	if b.record.Last().UID != "" {
		b.hadRecord.Store(true)
	}
	b.checkPods()
	b.wakeWatches()
}

func (b *Bridge) writeAnswered(waited time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.foreign.Answered(waited, b.Now())
}

// Close ends all requests and watches. Sessions are left to expire.
func (b *Bridge) Close() error {
	b.life.End()
	b.life.Wait()
	return nil
}

// Remove deletes the objects of the cluster, as Patroni does.
func (b *Bridge) Remove(ctx context.Context) error {
	ctx, end, err := b.life.Begin(ctx, "remove")
	if err != nil {
		return err
	}
	defer end()
	return b.API.DeleteAll(ctx, b.Resource, b.Labels.Selector())
}

// warn logs the failure of a step that fails no request, once until it succeeds or fails otherwise.
func (b *Bridge) warn(message string, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	b.mu.Lock()
	isNew := b.warned[message] != text
	b.warned[message] = text
	b.mu.Unlock()
	if isNew && err != nil && b.life.Context().Err() == nil {
		b.Logger.Warn(message, "error", err)
	}
}

// lock is a mutex whose wait ends with a context.
type lock chan struct{}

func (l lock) acquire(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return api.Failure("wait for an earlier request", dcs.ErrUnavailable, context.Cause(ctx), "")
	}
}

func (l lock) release() { <-l }
