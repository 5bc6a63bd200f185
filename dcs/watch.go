package dcs

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"time"
)

// Update is a cluster as Watch has read it.
type Update struct {
	Cluster
	// Leaders lists the members that became leader since the previous Update, in order; in the
	// first Update it is the current leader. Leaders that came and went between two reads are taken
	// from the cluster's history.
	Leaders []string
}

// Watch yields the cluster as it is, and again after each change, until ctx ends or the caller
// leaves the loop:
//
//	for now, err := range client.Watch(ctx) {
//		if err != nil {
//			log.Print(err) // the store is unavailable; the loop continues when it is back
//		}
//		for _, name := range now.Leaders {
//			log.Print(name, " leads")
//		}
//	}
//
// Changes that come while the caller is busy become one Update: the last one always shows the
// newest state. An outage of the store is reported once, with what was read last. Any number of
// callers may watch, also beside a node that uses the client.
func (c *Client) Watch(ctx context.Context) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel() // ends the backend's watch
		w := watcher{client: c, yield: yield, timeline: math.MaxUint32}
		w.run(ctx)
	}
}

// Limits of a watcher's reads.
const (
	readTimeout    = 10 * time.Second // timeout of one read
	rereadInterval = time.Minute      // read even without a hint: a watch may be lost silently
)

// watcher is one loop over Watch.
type watcher struct {
	client         *Client
	yield          func(Update, error) bool
	last           Update
	hasRead        bool   // last holds a successful read
	outageReported bool   // the current outage was reported to the caller
	leader         string // the leader that was reported last
	timeline       uint32 // history lines of earlier timelines are already known
}

// errCallerStopped means that the caller has left the loop.
var errCallerStopped = errors.New("the loop was left")

func (w *watcher) run(ctx context.Context) {
	for pause := time.Duration(0); ctx.Err() == nil; {
		began := time.Now()
		hints, err := w.client.backend.Watch(ctx, w.client.prefix)
		if err == nil {
			err = w.follow(ctx, hints)
		}
		if ctx.Err() != nil || errors.Is(err, errCallerStopped) {
			return
		}
		if err != nil && !w.outageReported {
			w.outageReported, w.last.Leaders = true, nil
			if !w.yield(w.last, fmt.Errorf("watch %s: %w", w.client.prefix, err)) {
				return
			}
		}
		if pause = min(max(2*pause, minWatchBackoff), maxWatchBackoff); time.Since(began) > time.Second {
			pause = 0
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// follow reads the cluster, and again after each hint, until the watch is lost.
func (w *watcher) follow(ctx context.Context, hints <-chan Hint) error {
	again := time.NewTicker(rereadInterval)
	defer again.Stop()
	for {
		if err := w.readAndYield(ctx); err != nil {
			return err
		}
		select {
		case _, watched := <-hints:
			for watched && len(hints) > 0 {
				_, watched = <-hints
			}
			if !watched {
				return nil
			}
		case <-again.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// readAndYield reads the cluster and yields it if it has changed.
func (w *watcher) readAndYield(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	c, err := w.client.Load(ctx)
	if err != nil {
		return err
	}
	before := w.last.Cluster
	before.Version = c.Version // ignore it: any write to the store changes it
	if w.hasRead && !w.outageReported && reflect.DeepEqual(before, c) {
		return nil
	}
	w.last, w.hasRead, w.outageReported = Update{c, w.newLeaders(&c)}, true, false
	if !w.yield(w.last, nil) {
		return errCallerStopped
	}
	return nil
}

// newLeaders returns the members that became leader since the last call.
func (w *watcher) newLeaders(c *Cluster) (began []string) {
	lead := func(name string) {
		if name != "" && name != w.leader {
			began, w.leader = append(began, name), name
		}
	}
	for _, h := range c.History {
		if h.Timeline >= w.timeline {
			lead(h.Leader)
		}
	}
	if c.Leader != nil {
		lead(c.Leader.Name)
	}
	// Never go back: the history key may be absent for a while, together with all other keys.
	if now := c.History.Timeline(); !w.hasRead || now > w.timeline {
		w.timeline = now
	}
	return began
}
