package dcs

import (
	"context"
	"strings"
	"sync"
	"time"
)

// Limits of the backoff before a lost watch is restarted.
const (
	minWatchBackoff = 50 * time.Millisecond
	maxWatchBackoff = 500 * time.Millisecond
)

// hintBufferSize is how many unread hints are buffered before they are merged into one.
const hintBufferSize = 16

// hintWatcher owns the goroutines that watch the store. With a QuietWatcher there are two: one for
// everything but writes of member keys, and one for the member keys, which runs only while it is
// needed (see Client.needsMemberWatch). With other backends, one goroutine watches everything.
type hintWatcher struct {
	client *Client

	mu                sync.Mutex
	out               chan Hint
	cancel            context.CancelFunc // nil: not started
	ctx               context.Context
	cancelMemberWatch context.CancelFunc // ends the member watch; nil if none runs
	skipMembers       bool               // the member watch is not needed now
	running           sync.WaitGroup
	stopped           bool

	sendMu sync.Mutex
}

// watchFunc opens a watch.
type watchFunc func(ctx context.Context) (<-chan Hint, error)

// Hints reports what has changed, with names relative to the cluster's folder ("leader",
// "members/a"). The zero Hint says that anything may have changed: it comes after each (re-)start
// of the watch, and in the place of hints that were not read. The channel is never closed, and
// never blocks anything. The first call starts the goroutine that Close ends.
//
// On backends that can filter them out, changes of other members' positions are not sent to a
// standby whose leader runs as primary. Other changes of a member key cause a hint for "news".
func (c *Client) Hints() <-chan Hint { return c.hints.start() }

func (h *hintWatcher) start() <-chan Hint {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.cancel != nil || h.stopped {
		return h.out
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	b, prefix := h.client.backend, h.client.prefix
	quiet := h.client.quietWatcher()
	if quiet == nil {
		h.startWatch(h.ctx, func(ctx context.Context) (<-chan Hint, error) { return b.Watch(ctx, prefix) })
		return h.out
	}
	h.startWatch(h.ctx, func(ctx context.Context) (<-chan Hint, error) {
		return quiet.WatchQuietly(ctx, prefix, prefix+keyMembers)
	})
	h.syncMemberWatch()
	return h.out
}

// setMemberWatch starts or stops the member watch. It does not wait.
func (h *hintWatcher) setMemberWatch(yes bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.skipMembers = !yes
	h.syncMemberWatch()
}

// syncMemberWatch starts or stops the member watch to match skipMembers. The caller holds mu.
func (h *hintWatcher) syncMemberWatch() {
	b, prefix := h.client.backend, h.client.prefix
	if h.client.quietWatcher() == nil || h.cancel == nil || h.stopped || h.skipMembers == (h.cancelMemberWatch == nil) {
		return
	}
	if h.skipMembers {
		h.cancelMemberWatch()
		h.cancelMemberWatch = nil
		return
	}
	var ctx context.Context
	ctx, h.cancelMemberWatch = context.WithCancel(h.ctx)
	h.startWatch(ctx, func(ctx context.Context) (<-chan Hint, error) { return b.Watch(ctx, prefix+keyMembers) })
}

// stop ends the goroutines and waits for them.
func (h *hintWatcher) stop() {
	h.mu.Lock()
	h.stopped = true
	cancel := h.cancel
	h.mu.Unlock()
	if cancel != nil {
		cancel()
		h.running.Wait()
	}
}

func (h *hintWatcher) startWatch(ctx context.Context, w watchFunc) {
	h.running.Go(func() { h.run(ctx, w) })
}

// run watches until ctx ends. A lost watch is restarted without backoff if it delivered a hint or
// lasted more than a second.
func (h *hintWatcher) run(ctx context.Context, w watchFunc) {
	c, pause := h.client, time.Duration(0)
	for ctx.Err() == nil {
		began := time.Now()
		hints, err := w(ctx)
		if err != nil {
			c.log.Debug("no watch", "prefix", c.prefix, "error", err)
		} else {
			h.send(Hint{})
			if n := h.forward(hints); n > 0 || time.Since(began) > time.Second {
				pause = 0
				continue
			}
		}
		pause = min(max(2*pause, minWatchBackoff), maxWatchBackoff)
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

func (h *hintWatcher) forward(hints <-chan Hint) (n int) {
	for hint := range hints {
		hint.Key = strings.TrimPrefix(hint.Key, h.client.prefix)
		if isInForeignSubfolder(hint.Key) {
			continue
		}
		if hint.Key != keyStatus && hint.Key != keyNews {
			hint.Value = nil // unused, and it would end up in the flight record
		}
		h.send(hint)
		n++
	}
	return n
}

// send never blocks. If the buffer is full, it replaces all buffered hints with the zero Hint. That
// fits because senders are serialized.
func (h *hintWatcher) send(hint Hint) {
	h.sendMu.Lock()
	defer h.sendMu.Unlock()
	select {
	case h.out <- hint:
		return
	default:
	}
	for {
		select {
		case <-h.out:
			continue
		default:
		}
		break
	}
	h.out <- Hint{}
}
