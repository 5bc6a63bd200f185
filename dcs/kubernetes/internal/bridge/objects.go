package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/record"
)

// state is the five objects of a cluster. Those that do not exist are nil.
type state struct {
	record                       *record.State
	gate, config, sync, failover *api.Object
	orphan                       *api.Object // a record whose owner is gone; it counts as absent
	at                           time.Time   // the state is not older than this
}

// patroniState is a state without the record.
func (b *Bridge) patroniState(objects map[string]*api.Object, at time.Time) state {
	n := b.names
	return state{
		gate: objects[n.gate], config: objects[n.config], sync: objects[n.sync], failover: objects[n.failover], at: at,
	}
}

// newState decodes objects that existed at the same moment.
func (b *Bridge) newState(objects map[string]*api.Object, at time.Time) state {
	s, o := b.patroniState(objects, at), objects[b.names.record]
	if o != nil {
		for _, owner := range o.Metadata.OwnerReferences {
			if owner.Name == b.names.config && owner.UID != s.config.UID() {
				s.orphan = o
			}
		}
	}
	if s.orphan != nil {
		o = nil
	}
	s.record = record.Decode(b.Resource, o)
	return s
}

// cachedState has the last copy of each object.
func (b *Bridge) cachedState() state {
	b.mu.Lock()
	s := b.patroniState(b.objects.byName, time.Time{})
	b.mu.Unlock()
	s.record = b.record.Last()
	return s
}

// list reads all objects at one moment, and changes nothing.
func (b *Bridge) list(ctx context.Context) (state, api.List, error) {
	sent, at := time.Now(), b.Now()
	list, err := b.API.List(ctx, b.Resource, b.Labels.Selector())
	if err != nil {
		return state{}, list, err
	}
	return b.observeObjects(list.Items, sent, at), list, nil
}

// observeObjects takes the result of a list that began at sent, which is at on the clock Now.
func (b *Bridge) observeObjects(items []*api.Object, sent, at time.Time) state {
	s := b.newState(byName(items), at)
	b.mu.Lock()
	b.objects.replace(items, sent)
	b.observeGate()
	b.mu.Unlock()
	b.record.Observe(s.record, sent)
	return s
}

// load is list for those that may write. It deletes a record whose owner is gone: operators start a
// cluster anew by deleting Patroni's objects, and the garbage collector may be late. It replaces a
// record that was deleted, so that the agent sees another store, and not an empty one (safety 2.7).
func (b *Bridge) load(ctx context.Context) (state, error) {
	for deleted := ""; ; {
		s, _, err := b.list(ctx)
		switch {
		case err != nil:
		case s.orphan != nil && s.orphan.UID() == deleted:
			err = api.Failure("delete "+b.names.record, dcs.ErrUnavailable,
				errors.New("it belongs to a cluster that was removed, and stays"), "remove its finalizers")
		case s.orphan != nil:
			deleted = s.orphan.UID()
			if err = b.API.Delete(ctx, b.Resource, s.orphan); api.IsConflict(err) {
				err = nil // another member was faster
			}
		case s.record.UID == "" && b.Pod != "" && b.hadRecord.Load():
			_, err = b.record.Create(ctx)
		default:
			return s, nil
		}
		if err != nil {
			return state{}, err
		}
	}
}

// observe takes note of a change of one of Patroni's objects, or of a pod.
func (b *Bridge) observe(e api.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := &b.objects
	if e.Resource == api.Pods {
		c = &b.pods
	}
	if c.update(e) {
		b.observeGate()
		b.checkPods()
	}
}

// errOutdated means that nothing was written, as the object is not the one that was read.
var errOutdated = errors.New("the object has changed")

// put changes one of Patroni's objects if it is still old, or creates it if old is nil. All writes
// of these objects are conditional, so a request that arrives late overwrites nothing.
func (b *Bridge) put(
	ctx context.Context, name string, old *api.Object, annotations api.Changes, subsets []api.Subset,
) (o *api.Object, err error) {
	if old == nil {
		o, err = b.create(ctx, name, annotations.Values(), subsets)
	} else {
		o, err = b.API.Merge(ctx, b.Resource, name, api.Merge{
			Metadata: api.MergeMetadata{ResourceVersion: old.Metadata.ResourceVersion, Annotations: annotations},
			Subsets:  subsets,
		})
		if api.IsConflict(err) || api.IsNotFound(err) {
			err = errOutdated
		}
	}
	if err == nil {
		b.observe(api.Event{Resource: b.Resource, Object: o})
	}
	return o, err
}

func (b *Bridge) create(
	ctx context.Context, name string, annotations map[string]string, subsets []api.Subset,
) (*api.Object, error) {
	if b.Resource == api.Endpoints && name != b.names.gate {
		annotations[api.KeepAnnotation] = "{}"
	}
	if b.Resource == api.Endpoints && name == b.names.config {
		b.createConfigService(ctx)
	}
	o, err := b.API.Create(ctx, b.Resource, &api.Object{
		Metadata: api.Metadata{Name: name, Labels: b.Labels, Annotations: annotations}, Subsets: subsets,
	})
	if !api.IsConflict(err) {
		return o, err
	}
	switch o, err := b.API.Get(ctx, b.Resource, name); {
	case err != nil:
		return nil, err
	case o != nil && !b.Labels.Match(o):
		return nil, b.API.NotOurs(b.Resource, name, b.Labels)
	}
	return nil, errOutdated
}

// createConfigService creates the headless Service of Patroni's layout. We do not depend on it, as
// our Endpoints have api.KeepAnnotation.
func (b *Bridge) createConfigService(ctx context.Context) {
	_, err := b.API.Create(ctx, api.Services, &api.Object{
		Metadata: api.Metadata{Name: b.names.config, Labels: b.Labels}, Spec: api.Spec{ClusterIP: "None"},
	})
	if !api.IsConflict(err) && !api.IsForbidden(err) {
		b.warn("cannot create the Service "+b.names.config, err)
	}
}

// ensureConfig returns the object of the configuration, which owns the record.
func (b *Bridge) ensureConfig(ctx context.Context) (*api.Object, error) {
	for {
		s, _, err := b.list(ctx)
		if err != nil || s.config != nil {
			return s.config, err
		}
		if o, err := b.put(ctx, b.names.config, nil, nil, nil); !errors.Is(err, errOutdated) {
			return o, err
		}
	}
}

// key returns a key of the cluster as the record has it.
func (b *Bridge) key(s state, name string) (dcs.Entry, bool) {
	e, ok := s.record.Keys[b.prefix+name]
	return e, ok
}

// value is nil if the record lacks the key.
func (b *Bridge) value(s state, name string) []byte { return s.record.Keys[b.prefix+name].Value }
