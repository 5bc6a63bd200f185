package etcd3

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/tanist-ha/tanist/dcs"
)

// TestStoreTracker: an answer of a lower raft term is refused, one of another store is not, and a
// revision that goes back is another store.
//
//evidence:dcs-replaced
func TestStoreTracker(t *testing.T) {
	e := &storeTracker{logger: slog.New(slog.DiscardHandler)}
	for i, step := range []struct {
		cluster, term uint64
		revision      int64
		want          error
		store         string
	}{
		{1, 5, 10, nil, "1"},
		{1, 7, 11, nil, "1"},
		{1, 7, 11, nil, "1"},
		{1, 6, 12, errStaleMember, "1"},
		{1, 7, 12, nil, "1"},
		{2, 1, 3, nil, "2"},
		{2, 3, 4, nil, "2"},
		{2, 2, 4, errStaleMember, "2"},
		{2, 3, 2, nil, "2/1"},
		{2, 3, 3, nil, "2/1"},
	} {
		header := &pb.ResponseHeader{ClusterId: step.cluster, RaftTerm: step.term, Revision: step.revision}
		got := e.checkRevision(header, e.position())
		if !errors.Is(got, step.want) || e.storeID() != step.store {
			t.Errorf("step %d: got %v and store %s, want %v and %s", i, got, e.storeID(), step.want, step.store)
		}
	}
	before := e.position()
	if err := e.checkRevision(&pb.ResponseHeader{ClusterId: 2, RaftTerm: 3, Revision: 9}, e.position()); err != nil {
		t.Fatal(err)
	}
	overtaken := &pb.ResponseHeader{ClusterId: 2, RaftTerm: 3, Revision: 8}
	if err := e.checkRevision(overtaken, before); err != nil || e.storeID() != "2/1" {
		t.Errorf("an answer that was overtaken: %v, store %s", err, e.storeID())
	}
	e.resetTerm()
	if err := e.checkTerm(&pb.ResponseHeader{ClusterId: 2, RaftTerm: 2}); err != nil {
		t.Errorf("after resetTerm: %v", err)
	}
}

func TestParseEndpoint(t *testing.T) {
	for text, want := range map[string]string{
		"h:1": "http://h:1", "h": "http://h:2379", "http://h": "http://h:2379", "https://h:1/": "https://h:1",
		"[::1]:1": "http://[::1]:1", "[::1]": "http://[::1]:2379", "::1": "http://[::1]:2379",
		"10.0.0.1": "http://10.0.0.1:2379",
		"":         "", "h:": "", "h:1:2": "", "a,b": "", "http://h/p": "",
	} {
		a, err := parseEndpoint(text, false)
		if got := a.String(); err == nil && got != want || err != nil && want != "" {
			t.Errorf("%q: got %s, %v; want %q", text, got, err, want)
		}
	}
	if a, err := parseEndpoint("h", true); err != nil || a.String() != "https://h:2379" {
		t.Errorf("with TLS: %s, %v", a, err)
	}
}

func TestPrefixRange(t *testing.T) {
	for prefix, want := range map[string]string{
		"/a/": "/a/ /a0", "a\xff": "a\xff b", "\xff\xff": "\xff\xff \x00", "": "\x00 \x00",
	} {
		if first, end := prefixRange(prefix); string(first)+" "+string(end) != want {
			t.Errorf("%q: from %q to %q, want %q", prefix, first, end, want)
		}
	}
}

// TestRecheckTxn: the transaction that is repeated in another term compares what the first one
// wrote.
func TestRecheckTxn(t *testing.T) {
	got := recheckTxn(dcs.Txn{
		If: []dcs.Cond{
			{Key: "leader", Created: 3}, {Key: "status", Version: 8}, {Key: "status", Value: []byte("x")},
			{Key: "gone", Version: 2}, {Key: "new", Absent: true},
		},
		Do: []dcs.Write{
			{Key: "status", Value: []byte("y")}, {Key: "gone", Delete: true}, {Key: "new"}, {Key: "failsafe"},
		},
	}, 9)
	want := dcs.Txn{If: []dcs.Cond{
		{Key: "leader", Created: 3}, {Key: "status", Version: 9}, {Key: "gone", Absent: true}, {Key: "new", Version: 9},
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRefusedTransactions(t *testing.T) {
	for _, tx := range []dcs.Txn{
		{If: []dcs.Cond{{Absent: true}}},
		{If: []dcs.Cond{{Key: "k", Absent: true, Version: 1}}},
		{If: []dcs.Cond{{Key: "k", Session: "not hexadecimal"}}},
		{Do: []dcs.Write{{Value: []byte("v")}}},
	} {
		if _, _, err := encodeTxn(tx); err == nil {
			t.Errorf("%+v was accepted", tx)
		}
	}
}

// TestRotationDoesNotDeadlockWithPool: a rotation calls the pool while holding its own lock. So the
// pool must not hold its lock while it calls the rotation's filter, or two concurrent attempts of
// one request deadlock.
func TestRotationDoesNotDeadlockWithPool(t *testing.T) {
	p, err := newPool(Config{Endpoints: []string{"http://127.0.0.1:1"}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	tr, asked := newRotation("read", p), make(chan bool, 1)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = p.awaitReady(ctx, func(ep *endpoint) bool {
			select {
			case asked <- tr.hasUntried():
			default:
			}
			return tr.isUntried(ep)
		})
	}()
	select {
	case left := <-asked:
		if !left {
			t.Error("the only endpoint was not asked yet")
		}
	case <-time.After(time.Minute):
		t.Fatal("the pool asks with its lock held")
	}
	cancel()
	<-done
	if err := p.close(); err != nil {
		t.Error(err)
	}
}
