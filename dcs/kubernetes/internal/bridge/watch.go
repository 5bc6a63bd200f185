package bridge

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

const (
	// watchLifetime ends each stream, as a proxy or the API server may let one fall silent. The
	// server is asked to end it watchLag earlier.
	watchLifetime = time.Minute
	// watchLag is how long a watch may lack a version of the record that a reply has shown.
	watchLag = 5 * time.Second
)

// watch turns the changes of objects and pods into hints. It decides nothing.
type watch struct {
	bridge        *Bridge
	prefix, quiet string
	hints         chan dcs.Hint
	inNamespace   bool // hints is shared with the watches of other clusters

	objectEvents, podEvents chan api.Event
	endObjects              context.CancelFunc // ends the stream of objectEvents
	lost                    context.CancelFunc // ends the watch
	recordChanged           chan struct{}

	objects, pods map[string]*api.Object
	state         state
	view          view
	reached       dcs.Version // the highest version of the record so far

	// While the watch leaves out the record:
	renewTime     string      // the gate's
	renewalDue    time.Time   // when that must have changed again
	statusVersion dcs.Version // of the last hint of /status
}

// Watch implements dcs.Backend.
func (b *Bridge) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.WatchQuietly(ctx, prefix, "")
}

// WatchQuietly implements dcs.QuietWatcher. See calm.go for what it spares the server.
func (b *Bridge) WatchQuietly(ctx context.Context, prefix, quiet string) (<-chan dcs.Hint, error) {
	ctx, end, err := b.life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	w := &watch{
		bridge: b, prefix: prefix, quiet: quiet, hints: adapter.NewHints(),
		endObjects: func() {}, lost: cancel, podEvents: make(chan api.Event), recordChanged: make(chan struct{}, 1),
	}
	finish := func() {
		b.forgetWatch(w)
		cancel()
		end()
	}
	if err := w.start(ctx); err != nil {
		finish()
		return nil, err
	}
	go func() {
		defer finish()
		defer close(w.hints)
		b.Logger.Debug("a watch has ended", "error", w.run(ctx))
	}()
	return w.hints, nil
}

func (w *watch) start(ctx context.Context) (err error) {
	defer time.AfterFunc(watchLifetime, w.lost).Stop()
	b := w.bridge
	if w.state, err = w.followObjects(ctx, false); err != nil {
		return err
	}
	if b.includesMembers(w.prefix) {
		var list api.List
		if w.pods, list, err = b.listPods(ctx); err != nil {
			return err
		}
		err = w.follow(ctx, api.Watch{Resource: api.Pods, After: list.Metadata.ResourceVersion}, w.podEvents)
	}
	w.view = b.view(w.state, w.pods)
	return err
}

// followObjects lists the objects, and replaces their stream with one that begins there.
func (w *watch) followObjects(ctx context.Context, mayOmitRecord bool) (state, error) {
	b := w.bridge
	w.endObjects()
	s, list, err := b.list(ctx)
	if err != nil {
		return s, err
	}
	what := api.Watch{Resource: b.Resource, After: list.Metadata.ResourceVersion}
	if mayOmitRecord && b.isCalm(s) {
		what.Except = b.names.record
	}
	b.noteWatch(w, what.Except != "")
	w.objects, w.reached, w.objectEvents = byName(list.Items), s.record.Version, make(chan api.Event)
	ctx, w.endObjects = context.WithCancel(ctx)
	return s, w.follow(ctx, what, w.objectEvents)
}

// follow sends events until ctx ends or the watch is lost. A watch that leaves out the record goes
// on where the server has ended a stream: the lists of a new one would be most of its traffic.
func (w *watch) follow(ctx context.Context, what api.Watch, events chan<- api.Event) error {
	b, began := w.bridge, time.Now()
	what.Selector, what.Timeout = b.Labels.Selector(), watchLifetime-watchLag
	limited, cancel := context.WithTimeout(ctx, watchLifetime)
	stream, err := b.API.Watch(limited, what)
	if err != nil {
		cancel()
		return err
	}
	b.life.Go(func() {
		defer cancel()
		err := forward(limited, stream, events)
		if errors.Is(err, io.EOF) && w.omitsRecord() && time.Since(began) > time.Second {
			err = w.follow(ctx, stream.Rest, events)
		}
		if err != nil && ctx.Err() == nil {
			b.Logger.Debug("a stream has ended", "resource", what.Resource, "error", err)
			w.lost()
		}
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

var errSilent = errors.New("it lacks a change that a reply has shown")

// run returns why the watch has ended.
func (w *watch) run(ctx context.Context) (err error) {
	b := w.bridge
	check := time.NewTicker(watchLag)
	defer check.Stop()
	for due := w.reached; err == nil; {
		var expiry, overdue <-chan time.Time
		if left, held := b.foreignLock(w.state); held {
			expiry = time.After(left) // nothing is written when Patroni's lock expires
		}
		if w.omitsRecord() {
			overdue = time.After(time.Until(w.renewalDue))
		}
		select {
		case e := <-w.objectEvents:
			err = w.handle(ctx, e)
		case e := <-w.podEvents:
			err = w.handle(ctx, e)
		case <-w.recordChanged:
			w.report()
		case <-expiry:
			w.report()
		case <-overdue:
			err = errNoRenewal
		case <-check.C:
			if w.reached < due && !w.omitsRecord() {
				err = errSilent
			}
			due = b.record.Last().Version
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

func (w *watch) handle(ctx context.Context, e api.Event) error {
	needsList := w.needsList(e)
	w.observe(e)
	w.report()
	if !needsList {
		return nil
	}
	defer time.AfterFunc(watchLag, w.lost).Stop()
	if _, err := w.followObjects(ctx, true); err != nil {
		return err
	}
	w.report()
	return nil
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
	if w.omitsRecord() {
		w.state.record = b.record.Last() // the one in w.objects may have been deleted since
		w.observeRenewal()
	} else {
		b.record.Observe(w.state.record, time.Time{})
	}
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
		case key == b.prefix+keyStatus && !w.view.outside[key] && w.omitsRecord():
			w.sendStatus(e.Version, e.Value)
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
