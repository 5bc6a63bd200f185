package operate

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Change is what [Fleet.Watch] reports about one cluster.
type Change struct {
	Name string    // of the cluster
	Old  *Overview // as last reported; nil if the cluster is reported for the first time
	New  *Overview // as just read; nil if the cluster was removed
}

// Watch reports each cluster once, and again when it has changed, until ctx ends or the caller
// leaves the loop. It needs one watch of the store, and asks no member.
//
//	for change, err := range fleet.Watch(ctx) {
//		switch {
//		case err != nil:
//			log.Print(err) // the watch goes on
//		case change.New == nil:
//			log.Print(change.Name, " was removed")
//		case change.Old == nil || change.Old.Leader != change.New.Leader:
//			log.Printf("%s is led by %q", change.Name, change.New.Leader)
//		}
//	}
//
// Any difference in the [Overview] is a change, but for two things that move all the time. One is
// [Member.Lag]. The other is the text of a finding, which may have figures: a finding counts by its
// kind, member and severity. A finding about lag is reported when a member publishes it.
//
// The body of the loop may take long, as for a rolling restart. Nothing else is reported meanwhile,
// and afterwards each cluster that differs is reported once, as it is then. So a state that came
// and went may be missed, but never the last one. [Cluster.Events] has each change of leader.
//
// An error does not end the loop, and is repeated every few seconds while its cause lasts. Old and
// New are nil then, and Name is set if one cluster could not be read. What has changed during an
// outage is reported after it.
//
// All clusters are read again every five minutes. That shows findings that change with time alone,
// such as that of a member that left a week ago, and makes up for a watch that was lost unnoticed.
func (f *Fleet) Watch(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		w := fleetWatch{fleet: f, yield: yield, known: map[string]*watchedCluster{}}
		w.run(ctx)
	}
}

const (
	// roundLength is how long one watch of the store is trusted.
	roundLength = 5 * time.Minute
	// Limits of the pause before the next round, if the last one failed or was short.
	minRetryPause = 100 * time.Millisecond
	maxRetryPause = 5 * time.Second
)

// errLoopLeft means that the caller has left the loop, or that its context has ended.
var errLoopLeft = errors.New("the loop was left")

// fleetWatch is one loop over Watch. Hints only say which clusters to read: all that is reported
// comes from a read. Hints are judged between two reads, so none is compared with an outdated read.
type fleetWatch struct {
	fleet *Fleet
	yield func(Change, error) bool
	known map[string]*watchedCluster // the clusters that exist, as last reported

	// The clusters to read. The queues outlast a round, so that each cluster gets its turn.
	hinted, routine, failed nameQueue
	routineIsNext           bool // hinted and routine take turns
	roundIsOver             bool // begin the next when routine is empty
}

func (w *fleetWatch) run(ctx context.Context) {
	for pause := time.Duration(0); ; {
		began := time.Now()
		err := w.round(ctx)
		if ctx.Err() != nil || errors.Is(err, errLoopLeft) || err != nil && !w.yield(Change{}, err) {
			return
		}
		if err == nil && time.Since(began) > maxRetryPause {
			pause = 0
			continue
		}
		pause = min(max(2*pause, minRetryPause), maxRetryPause)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// round opens a watch, reads each cluster, and follows the hints until they cannot be trusted.
func (w *fleetWatch) round(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil) // ends the store's watch
	giveUp := time.AfterFunc(storeTimeout, func() { cancel(context.DeadlineExceeded) })
	hints, err := w.fleet.watchStore(ctx)
	if giveUp.Stop(); err != nil {
		return err
	}
	names, err := w.fleet.Names(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		w.routine.push(name)
	}
	for name := range w.known { // it may have been removed
		w.routine.push(name)
	}
	return w.follow(ctx, hints)
}

func (f *Fleet) watchStore(ctx context.Context) (<-chan dcs.Hint, error) {
	watch, folder := f.store.Watch, dcs.Prefix(f.opt.Namespace, "")
	if n, ok := f.store.(dcs.NamespaceWatcher); ok {
		watch = n.WatchNamespace
	}
	hints, err := watch(ctx, folder)
	if err != nil {
		return nil, withHint(fmt.Errorf("watch the clusters below %s: %w", folder, err), namespaceHint)
	}
	return hints, nil
}

// follow returns nil when the next round is due.
func (w *fleetWatch) follow(ctx context.Context, hints <-chan dcs.Hint) error {
	end, retry := time.NewTimer(roundLength), time.NewTicker(maxRetryPause)
	defer end.Stop()
	defer retry.Stop()
	busy := make(chan struct{})
	close(busy)
	for w.roundIsOver = false; !w.roundIsOver || !w.routine.isEmpty(); {
		var mayGoOn <-chan struct{} // nil: wait
		if name, ok := w.next(); ok {
			if !w.refresh(ctx, name) {
				return errLoopLeft
			}
			mayGoOn = busy
		}
		for range len(hints) {
			select {
			case h := <-hints:
				w.note(h)
				mayGoOn = busy
			default: // the store has merged them meanwhile
			}
		}
		select {
		case h, open := <-hints:
			if !open {
				return nil
			}
			w.note(h)
		case <-end.C:
			w.roundIsOver = true
		case <-retry.C:
			for name, ok := w.failed.pop(); ok; name, ok = w.failed.pop() {
				w.hinted.push(name)
			}
		case <-mayGoOn:
		case <-ctx.Done():
			return errLoopLeft
		}
	}
	return nil
}

// note queues the cluster that h is about, unless only a position has changed.
func (w *fleetWatch) note(h dcs.Hint) {
	if h.Key == "" {
		w.roundIsOver = true
		return
	}
	namespace := w.fleet.opt.Namespace
	name := dcs.ScopeOf(namespace, h.Key)
	if name != "" && !w.hinted.has[name] && w.known[name].mayChangeBy(h, dcs.Prefix(namespace, name)) {
		w.hinted.push(name)
	}
}

// next takes the cluster to read now out of the queues.
func (w *fleetWatch) next() (name string, ok bool) {
	from := &w.hinted
	if w.routineIsNext = !w.routineIsNext; from.isEmpty() || w.routineIsNext && !w.routine.isEmpty() {
		from = &w.routine
	}
	name, ok = from.pop()
	for _, q := range []*nameQueue{&w.hinted, &w.routine, &w.failed} {
		delete(q.has, name)
	}
	return name, ok
}

// refresh reads one cluster, and reports it if it has changed. It returns false to end the loop.
func (w *fleetWatch) refresh(ctx context.Context, name string) bool {
	keys, err := w.fleet.Cluster(name).Keys(ctx)
	was := w.known[name]
	switch {
	case ctx.Err() != nil:
		return false
	case err != nil:
		w.failed.push(name)
		return w.yield(Change{Name: name}, err)
	case !exists(keys):
		delete(w.known, name)
		return was == nil || w.yield(Change{Name: name, Old: was.reported}, nil)
	}
	now := newWatchedCluster(overviewOf(name, keys, w.fleet.opt.Now()), keys)
	w.known[name] = now
	switch {
	case was == nil:
		return w.yield(Change{Name: name, New: now.reported}, nil)
	case was.looksLike(now):
		now.reported = was.reported
		return true
	}
	return w.yield(Change{Name: name, Old: was.reported, New: now.reported}, nil)
}
