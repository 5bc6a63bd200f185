package bridge

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

const (
	// watchLifetime ends each watch, as a proxy or the API server may let one fall silent.
	watchLifetime = time.Minute
	// watchLag is how long a watch may lack a version of the record that a reply has shown.
	watchLag = 5 * time.Second
)

// watch turns the changes of objects and pods into hints. It decides nothing.
type watch struct {
	bridge        *Bridge
	prefix, quiet string
	hints         chan dcs.Hint
	events        chan api.Event
	inNamespace   bool // hints is shared with the watches of other clusters

	objects, pods map[string]*api.Object
	state         state
	view          view
	reached       dcs.Version // the highest version of the record so far
}

// Watch implements dcs.Backend.
func (b *Bridge) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.WatchQuietly(ctx, prefix, "")
}

// WatchQuietly implements dcs.QuietWatcher. The server sends the same, but the agent reads less.
func (b *Bridge) WatchQuietly(ctx context.Context, prefix, quiet string) (<-chan dcs.Hint, error) {
	ctx, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, watchLifetime)
	w := &watch{bridge: b, prefix: prefix, quiet: quiet, hints: adapter.NewHints(), events: make(chan api.Event)}
	if err := w.start(ctx, cancel); err != nil {
		cancel()
		end()
		return nil, err
	}
	go func() {
		defer end()
		defer close(w.hints)
		defer cancel()
		w.run(ctx)
	}()
	return w.hints, nil
}

// start calls lost when one of its streams ends.
func (w *watch) start(ctx context.Context, lost func()) error {
	b := w.bridge
	s, list, err := b.list(ctx)
	if err == nil {
		err = w.follow(ctx, b.Resource, list, lost)
	}
	w.objects, w.state = byName(list.Items), s
	if err == nil && b.includesMembers(w.prefix) {
		if w.pods, list, err = b.listPods(ctx); err == nil {
			err = w.follow(ctx, api.Pods, list, lost)
		}
	}
	if err == nil {
		w.view, w.reached = b.view(s, w.pods), s.record.Version
	}
	return err
}

func (w *watch) follow(ctx context.Context, r api.Resource, after api.List, lost func()) error {
	b := w.bridge
	stream, err := b.API.Watch(ctx, r, b.Labels.Selector(), after)
	if err != nil {
		return err
	}
	b.life.Go(func() {
		defer lost()
		b.Logger.Debug("a watch has ended", "resource", r, "error", forward(ctx, stream, w.events))
	})
	return nil
}

// forward passes the events of a stream on until it ends, and returns the reason.
func forward(ctx context.Context, stream *api.Stream, events chan<- api.Event) error {
	defer stream.Close()
	for ctx.Err() == nil {
		e, err := stream.Next()
		if err != nil {
			return err
		}
		select {
		case events <- e:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (w *watch) run(ctx context.Context) {
	b := w.bridge
	check := time.NewTicker(watchLag)
	defer check.Stop()
	for due := w.reached; ; {
		var expiry <-chan time.Time // nothing is written when Patroni's lock expires
		if left, held := b.foreignLock(w.state); held {
			expiry = time.After(left)
		}
		select {
		case e := <-w.events:
			w.observe(e)
		case <-expiry:
		case <-check.C:
			if w.reached < due {
				b.Logger.Debug("a watch has fallen silent", "reached", w.reached, "due", due)
				return
			}
			due = b.record.Last().Version
		case <-ctx.Done():
			return
		}
		w.report()
	}
}

func (w *watch) observe(e api.Event) {
	if e.Resource == api.Pods {
		w.pods = after(w.pods, e)
	} else {
		w.objects = after(w.objects, e)
	}
	if w.bridge.observe(e); e.Resource == api.Pods {
		return
	}
	if e.Object.Metadata.Name == w.bridge.names.record {
		w.reached = max(w.reached, e.Object.Version())
	}
	if e.Deleted { // the leader's next read creates it again
		w.sendAnything()
	}
}

// report sends a hint for each key that differs from the last report.
func (w *watch) report() {
	b, was, before := w.bridge, w.view, w.state.record
	w.state = b.newState(w.objects, b.Now())
	b.record.Observe(w.state.record, time.Time{})
	w.view = b.view(w.state, w.pods)
	if before.UID != "" && before.UID != w.state.record.UID {
		w.sendAnything()
		return
	}
	for key := range was.keys {
		if _, exists := w.view.keys[key]; !exists {
			w.send(dcs.Hint{Key: key})
		}
	}
	for key, e := range w.view.keys {
		switch old, existed := was.keys[key]; {
		case w.quiet != "" && strings.HasPrefix(key, w.quiet):
		case !w.view.outside[key] && e.Version > before.Version:
			w.send(dcs.Hint{Key: key, Put: true, Version: e.Version, Value: slices.Clone(e.Value)})
		case !existed || old.Session != e.Session || !bytes.Equal(old.Value, e.Value):
			h := dcs.Hint{Key: key, Put: true} // its version cannot be compared with a snapshot's
			if w.inNamespace {
				h.Value = slices.Clone(e.Value)
			}
			w.send(h)
		}
	}
}

func (w *watch) send(h dcs.Hint) {
	if strings.HasPrefix(h.Key, w.prefix) && h.Key != keyGate {
		adapter.SendHint(w.hints, h)
	}
}

// sendAnything says that any key of the cluster may have changed. In a namespace the zero Hint
// would say that of all clusters.
func (w *watch) sendAnything() {
	if !w.inNamespace {
		adapter.SendHint(w.hints, dcs.Hint{})
		return
	}
	w.send(dcs.Hint{Key: w.prefix + keyLeader})
}
