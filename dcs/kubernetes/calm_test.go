package kubernetes_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// tap keeps what the API server sends to a member.
type tap struct {
	omitting atomic.Int32 // watches that were opened without the record

	mu   sync.Mutex
	sent bytes.Buffer
}

func (p *tap) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent.Write(b)
}

// records counts the copies of the record since the last call.
func (p *tap) records() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.sent.Reset()
	return bytes.Count(p.sent.Bytes(), []byte(`"shape":`))
}

func (p *tap) hook(c call, send sender) (*http.Response, error) {
	res, err := send(c)
	if err != nil {
		return nil, err
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(res.Body, p), res.Body}
	if c.URL.Query().Has("fieldSelector") {
		p.omitting.Add(1)
	}
	return res, nil
}

// trio is a leader and two standbys, of which b watches.
type trio struct {
	*world
	a, b, c *agent
	tap     tap
	hints   <-chan dcs.Hint
	optime  uint64
}

// newTrio has a loop_wait with which no renewal becomes overdue.
func newTrio(w *world) *trio {
	x := &trio{world: w, a: w.bootstrap("a"), b: w.start("b"), c: w.start("c")}
	for _, standby := range []*agent{x.b, x.c} {
		standby.load() // or its first key lacks the pod's uid
		standby.keepAlive()
	}
	x.setLoopWait(1200)
	w.await("the pods have their status", func() bool {
		return x.podStatus("a") != "" && x.podStatus("b") != "" && x.podStatus("c") != ""
	})
	return x
}

func (x *trio) podStatus(name string) string {
	return x.meta(kubetest.Pods, name).Annotations["status"]
}

func (x *trio) setLoopWait(seconds int) {
	x.annotate(x.ns.Objects, scope+"-config", kubetest.Object{"config": fmt.Sprintf(`{"loop_wait":%d}`, seconds)})
}

// calm returns when the watch of b leaves out the record.
func (x *trio) calm(hooks ...hook) *trio {
	x.b.link.set(append(hooks, x.tap.hook)...)
	x.hints = x.watch(x.b)
	x.renew()
	x.await("the watch leaves out the record", func() bool { return x.tap.omitting.Load() > 0 })
	return x
}

// renew returns when b has the position that a has published with a renewal.
func (x *trio) renew() {
	x.t.Helper()
	x.optime++
	x.must(x.a.renew(x.t.Context(), dcs.Renew{Status: &dcs.Status{Optime: x.optime, Leader: "a"}}))
	x.awaitHint("status", func(h dcs.Hint) bool {
		s, _ := dcs.DecodeStatus(h.Value)
		return s.Optime == x.optime && s.Leader == "a"
	})
}

// awaitHint does not accept the end of the watch in the place of a hint.
func (x *trio) awaitHint(name string, fits func(dcs.Hint) bool) {
	x.t.Helper()
	for limit := time.After(patience); ; {
		select {
		case h, open := <-x.hints:
			if !open {
				x.t.Fatalf("the watch has ended without a hint of %q", name)
			}
			if strings.TrimPrefix(h.Key, folder) == name && (fits == nil || fits(h)) {
				return
			}
		case <-limit:
			x.t.Fatalf("no hint of %q", name)
		}
	}
}

//evidence:kubernetes
func TestCalmStandbyGetsNoRecord(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		x := newTrio(w).calm()
		x.renew()
		x.tap.records()
		for range 3 {
			for _, standby := range []*agent{x.b, x.c} {
				standby.data.XLogLocation++
				standby.keepAlive()
			}
			x.renew()
		}
		w.expectEqual("records that b got", x.tap.records(), 0)
		c := x.a.load()
		w.expectEqual("the position of b", c.Member("b").Data.XLogLocation, x.b.data.XLogLocation)

		w.patroni().register("replica") // it reads the positions in the pods
		x.b.load()
		x.b.data.XLogLocation = 987654321
		x.b.keepAlive()
		w.await("the pod has the position", func() bool { return strings.Contains(x.podStatus("b"), "987654321") })
	})
}

//evidence:kubernetes
func TestCalmWatchReportsChanges(t *testing.T) {
	ctx := t.Context()
	for _, c := range []struct {
		name, key string
		change    func(*trio)
	}{
		{"a member's news", "news", func(x *trio) { x.c.data.State = dcs.StateStopping; x.c.keepAlive() }},
		{"a member leaves", "members/c", func(x *trio) { x.must(x.c.Close(ctx)) }},
		{"a release", "leader", func(x *trio) { x.a.release() }},
		{"sync", "sync", func(x *trio) { x.must(x.a.putSync(ctx, x.a.load(), "c")) }},
		{"failsafe", "failsafe", func(x *trio) {
			x.must(x.a.renew(ctx, dcs.Renew{Failsafe: map[string]string{"c": "http://c/patroni"}}))
		}},
		{"a request", "failover", func(x *trio) { x.must(x.c.PutFailover(ctx, 0, dcs.Failover{Candidate: "b"})) }},
		{"Patroni takes the gate", "leader", func(x *trio) { x.patroni().take() }},
		{"a new key, with the next renewal", "k", func(x *trio) { x.must(x.c.put("k", nil)); x.b.keepAlive() }},
		{"a new value, with the next renewal", "news", func(x *trio) { x.must(x.c.put("news", nil)); x.b.keepAlive() }},
		{"a deleted record, with the next renewal", "", func(x *trio) {
			x.must(x.ns.Delete(ctx, x.ns.Objects, scope+"-tanist"))
			x.b.keepAlive()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := newTrio(newWorld(t, kubetest.ConfigMaps)).calm()
			c.change(x)
			x.awaitHint(c.key, nil)
		})
	}
}

// TestCountFromTheGate checks that a failover does not begin to count when it first sees the
// record, and that a member that was lost with the leader is gone with it.
//
//evidence:kubernetes
func TestCountFromTheGate(t *testing.T) {
	x := newTrio(newWorld(t, kubetest.ConfigMaps)).calm()
	x.a.link.set(func(c call, send sender) (*http.Response, error) {
		if bytes.Contains(c.body, []byte(`"remove"`)) {
			t.Error("a ends a session")
		}
		return send(c)
	})
	for range 3 {
		x.b.keepAlive()
		x.c.keepAlive()
		x.renew()
		x.skip(ttl * 2 / 3)
	}
	x.a.kill()
	x.c.kill()
	x.skip(ttl / 3)
	x.await("the leader key is gone", func() bool { return x.b.load().Leader == nil })
	x.expectEqual("c has a key", x.b.has("members/c"), false)
}

// TestRenewalThatMissesTheGate checks that the beat in the gate ends no session that was renewed
// since, and that the watch does not go on without the record.
//
//evidence:kubernetes
func TestRenewalThatMissesTheGate(t *testing.T) {
	x := newTrio(newWorld(t, kubetest.ConfigMaps)).calm()
	x.c.kill()
	x.a.link.set(skipWrites(x.gate, always))
	x.must(x.a.renew(t.Context(), dcs.Renew{}))
	x.a.kill()
	x.skip(ttl)
	x.await("the session of c has ended", func() bool { return !x.b.has("members/c") })
	x.expectEqual("the leader has its key", x.b.has("leader"), true)

	x = newTrio(newWorld(t, kubetest.ConfigMaps)).calm()
	x.setLoopWait(1)
	x.must(x.a.renew(t.Context(), dcs.Renew{}))
	limit := time.AfterFunc(50*time.Second, func() { t.Error("the watch is still open") })
	defer limit.Stop()
	for range x.hints {
	}
}

// TestLatePositionUndoesNoNews delivers the write of a position after a change of the state.
//
//evidence:kubernetes
func TestLatePositionUndoesNoNews(t *testing.T) {
	x := newTrio(newWorld(t, kubetest.ConfigMaps)).calm()
	var deliver func() (*http.Response, error)
	x.b.link.set(func(c call, send sender) (*http.Response, error) {
		if !strings.Contains(c.Header.Get("Accept"), "as=Table") {
			return send(c)
		}
		c.Request = c.Clone(t.Context())
		deliver = func() (*http.Response, error) { return send(c) }
		return nil, io.ErrUnexpectedEOF
	})
	x.b.data.XLogLocation++
	if err := x.b.PutMember(t.Context(), x.b.data); err == nil || deliver == nil {
		t.Fatalf("no brief write was held back: %v", err)
	}
	x.b.data.State = dcs.StateStopping
	x.must(x.b.PutMember(t.Context(), x.b.data))
	res, err := deliver()
	x.must(err)
	x.must(res.Body.Close())
	c := x.a.load()
	x.expectEqual("the state of b", c.Member("b").Data.State, dcs.StateStopping)
}

var markerAdditions = regexp.MustCompile(`,\\"beats\\":.*\\"statusVersion\\":\d+`)

// TestLeaderOfAnEarlierRelease gives the leader the marker of 0.3.0, which has no beats.
//
//evidence:kubernetes
func TestLeaderOfAnEarlierRelease(t *testing.T) {
	x := newTrio(newWorld(t, kubetest.ConfigMaps)).calm()
	x.a.link.set(func(c call, send sender) (*http.Response, error) {
		c.body = markerAdditions.ReplaceAll(c.body, nil)
		return send(c)
	})
	for range 3 {
		x.renew() // only the record has the position
	}
	x.expectEqual("watches without the record", x.tap.omitting.Load(), int32(1))
}

//evidence:kubernetes
func TestCalmWatchGoesOnWithoutList(t *testing.T) {
	t.Parallel() // it waits for the end of streams
	var isShortened atomic.Bool
	var podWatches atomic.Int32
	endPods := make(chan func(), 1)
	x := newTrio(newWorld(t, kubetest.ConfigMaps)).calm(func(c call, send sender) (*http.Response, error) {
		query := c.URL.Query()
		if query.Has("fieldSelector") && !isShortened.Swap(true) {
			query.Set("timeoutSeconds", "3")
			c.Request = c.Clone(c.Context())
			c.URL.RawQuery = query.Encode()
		}
		res, err := send(c)
		if err == nil && c.isForPods() && query.Has("watch") && podWatches.Add(1) == 1 {
			body, end := io.Pipe() // nothing arrives, so the next stream must have it all
			context.AfterFunc(c.Context(), func() { _ = end.Close() })
			_ = res.Body.Close()
			res.Body = body
			endPods <- func() { _ = end.Close() }
		}
		return res, err
	})
	x.tap.records()
	x.await("the stream of objects is replaced", func() bool { return x.tap.omitting.Load() > 1 })
	x.renew()
	x.expectEqual("records that b got", x.tap.records(), 0)

	x.must(x.c.Close(t.Context()))
	(<-endPods)()
	x.awaitHint("members/c", nil)
}
