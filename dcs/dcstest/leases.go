package dcstest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/tanist-ha/tanist/dcs"
)

var leaseTests = []test{
	{name: "race/linearizable-with-leases", run: testLeases, waits: true, realTime: true},
}

// leaseOp is one operation on the leader key. Each attempt to acquire writes a unique value, which
// identifies its term.
type leaseOp struct {
	kind string // acquire, confirm, release, close, expire, read
	term string // empty for a read
}

// leaseResult is the result of a leaseOp.
type leaseResult struct {
	term     string // the term that a read saw; empty if there was no leader
	rejected bool   // the term is not the current one, or, for an acquire, the key exists
	unknown  bool
}

// leaseModel is a register that is bound to a session. An expiry is an operation of the store. It
// may happen at any time after the TTL has passed since the last successful renewal was sent, or
// never. An operation that may not have happened returns at the end of time, so that it can be
// ordered after everything that could observe it.
var leaseModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		at, in, out := state.(string), input.(leaseOp), output.(leaseResult)
		present := at == in.term
		switch {
		case in.kind == "read":
			return out.term == at, at
		case in.kind == "acquire" && out.rejected:
			return at != "", at
		case in.kind == "acquire" && at == "":
			return true, in.term
		case in.kind == "acquire":
			return out.unknown, at
		case out.rejected:
			return !present, at
		case in.kind == "confirm":
			return present || out.unknown, at
		case present: // release, close, expire
			return true, ""
		default: // only a successful release implies that the key existed
			return in.kind != "release" || out.unknown, at
		}
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v -> %+v", input, output) },
}

// leaseClient is one participant, with the operations that it has made.
type leaseClient struct {
	*suite
	id             int
	b              dcs.Backend
	start          time.Time
	requestTimeout time.Duration
	ops            []porcupine.Operation
	acquired       int
}

// testLeases lets several nodes acquire, confirm, release, close and abandon one leader key, with
// repeated link faults if the harness supports them. It ends with an expiry, and checks the history
// with porcupine.
func testLeases(t *testing.T, s *suite) {
	start, stop := time.Now(), make(chan struct{})
	var faults, nodes sync.WaitGroup
	histories := make([]*leaseClient, 4)
	for i := range histories {
		// several requests fit in a session
		h := &leaseClient{suite: s, id: i, start: start, requestTimeout: max(s.MinTTL/4, 200*time.Millisecond)}
		histories[i] = h
		if s.Linked == nil {
			h.b = s.open(t)
		} else {
			var link Link
			h.b, link = s.openLinked(t)
			faults.Go(func() { s.injectRandomFaults(link, uint64(i), stop) })
		}
		nodes.Go(func() { h.run(start.Add(2 * s.MinTTL)) })
	}
	nodes.Wait()
	close(stop)
	faults.Wait()
	// The last participant must get replies, so it has a healthy link and a long timeout.
	last := &leaseClient{suite: s, id: len(histories), b: s.open(t), start: start, requestTimeout: s.Patience}
	last.expire(t)
	var all []porcupine.Operation
	acquired := 0
	for _, h := range append(histories, last) {
		all, acquired = append(all, h.ops...), acquired+h.acquired
	}
	s.expectLinearizable(t, leaseModel, all)
	t.Logf("%d operations, %d terms: linearizable", len(all), acquired)
}

// injectRandomFaults alternates link between healthy and a random fault until stop is closed.
func (s *suite) injectRandomFaults(link Link, seed uint64, stop <-chan struct{}) {
	rng := rand.New(rand.NewPCG(seed, 11))
	defer link(Healthy)
	for {
		for _, f := range []Fault{Healthy, []Fault{Cut, LostReplies, Silent, Slow}[rng.IntN(4)]} {
			link(f)
			timer := time.NewTimer(s.MinTTL/20 + time.Duration(rng.Int64N(int64(s.MinTTL/8))))
			select {
			case <-timer.C:
			case <-stop:
				timer.Stop()
				return
			}
		}
	}
}

// run acquires the key repeatedly until the time is up, and ends each term in a random way.
func (h *leaseClient) run(until time.Time) {
	rng := rand.New(rand.NewPCG(uint64(h.id), 13))
	for n := 0; time.Now().Before(until) && h.ctx.Err() == nil; n++ {
		opened := time.Now()
		x, err := withRequestTimeout(h, func(ctx context.Context) (dcs.Session, error) {
			return h.b.OpenSession(ctx, h.MinTTL)
		})
		if err != nil {
			h.pause(h.MinTTL / 50)
			continue
		}
		term := fmt.Sprintf("%d.%d", h.id, n)
		renewed, held := h.lead(x, term, opened, until, rng.IntN(4))
		if held {
			h.record(leaseOp{"expire", term}, leaseResult{}, renewed.Add(x.TTL()), true)
		}
	}
}

// expire leads once more and then lets the session end.
func (h *leaseClient) expire(t *testing.T) {
	for n := 0; h.acquired == 0; n++ {
		opened := time.Now()
		x := h.session(t, h.b)
		term := fmt.Sprintf("%d.%d", h.id, n)
		if renewed, held := h.lead(x, term, opened, opened.Add(time.Hour), 0); held {
			h.record(leaseOp{"expire", term}, leaseResult{}, renewed.Add(x.TTL()), true)
		}
	}
	h.awaitGone(t, h.b, "leader")
	h.read()
}

// lead tries to acquire under x, and holds the key for a while. It returns when x was renewed last,
// and whether the key may still be held.
func (h *leaseClient) lead(x dcs.Session, term string, renewed, until time.Time, rounds int) (time.Time, bool) {
	key := h.key("leader")
	mine := []dcs.Cond{{Key: key, Session: x.ID(), Value: []byte(term)}}
	for {
		sent := time.Now()
		out, done := h.apply(leaseOp{"acquire", term}, func(ctx context.Context) error {
			_, err := h.b.Apply(ctx, dcs.Txn{
				If: []dcs.Cond{{Key: key, Absent: true}},
				Do: []dcs.Write{{Key: key, Value: []byte(term), Session: x}},
			})
			return err
		})
		if done && !out.rejected {
			if !out.unknown {
				h.acquired++
			}
			break
		}
		h.read()
		if time.Since(renewed) > x.TTL()/2 || sent.After(until) {
			_, _ = withRequestTimeout(h, func(ctx context.Context) (int, error) { return 0, x.Close(ctx) })
			return renewed, false
		}
		h.pause(h.MinTTL / 50)
	}
	for range rounds {
		h.pause(x.TTL() / 8)
		sent := time.Now()
		out, done := h.apply(leaseOp{"confirm", term}, func(ctx context.Context) error {
			_, err := x.Confirm(ctx, dcs.Txn{If: mine})
			return err
		})
		if done && !out.rejected && !out.unknown {
			renewed = sent
		}
		h.read()
	}
	if rounds == 0 || time.Now().After(until) {
		return renewed, true // abandoned
	}
	if rounds == 1 {
		h.apply(leaseOp{"close", term}, x.Close)
		return renewed, true // closed now, or it had ended before
	}
	out, done := h.apply(leaseOp{"release", term}, func(ctx context.Context) error {
		_, err := h.b.Apply(ctx, dcs.Txn{If: mine, Do: []dcs.Write{{Key: key, Delete: true}}})
		return err
	})
	return renewed, !done || out.unknown || out.rejected
}

// withRequestTimeout makes one request with the participant's timeout.
func withRequestTimeout[T any](h *leaseClient, do func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(h.ctx, h.requestTimeout)
	defer cancel()
	return do(ctx)
}

// apply makes a request and records its result. If done is false, the request had no effect and
// revealed nothing about the key.
func (h *leaseClient) apply(op leaseOp, do func(context.Context) error) (out leaseResult, done bool) {
	call := time.Now()
	_, err := withRequestTimeout(h, func(ctx context.Context) (int, error) { return 0, do(ctx) })
	switch {
	case err == nil:
	case errors.Is(err, dcs.ErrConflict):
		out.rejected = true
	case errors.Is(err, dcs.ErrUnavailable):
		return out, false
	case errors.Is(err, dcs.ErrSessionLost) && op.kind == "acquire":
		return out, false // says nothing about who leads
	case errors.Is(err, dcs.ErrSessionLost) && op.kind == "close":
	case errors.Is(err, dcs.ErrSessionLost):
		out.rejected = true
	default:
		out.unknown = true
	}
	h.record(op, out, call, out.unknown)
	return out, true
}

func (h *leaseClient) read() {
	call := time.Now()
	snap, err := withRequestTimeout(h, func(ctx context.Context) (dcs.Snapshot, error) {
		return h.b.Read(ctx, h.prefix)
	})
	if err != nil {
		return
	}
	out := leaseResult{}
	if e := find(snap, h.key("leader")); e != nil {
		out.term = string(e.Value)
	}
	h.record(leaseOp{kind: "read"}, out, call, false)
}

// record adds an operation that began at call. It ends now, or never if open is set.
func (h *leaseClient) record(op leaseOp, out leaseResult, call time.Time, open bool) {
	end := int64(time.Since(h.start))
	if open {
		end = neverReturns
	}
	h.ops = append(h.ops, porcupine.Operation{
		ClientId: h.id,
		Input:    op,
		Output:   out,
		Call:     int64(call.Sub(h.start)),
		Return:   end,
	})
}

func (h *leaseClient) pause(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-h.ctx.Done():
	}
}
