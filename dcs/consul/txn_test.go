package consul_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestKeysAsPatroniWritesThem: no slash at the beginning, the value as it is, the session on the
// key.
func TestKeysAsPatroniWritesThem(t *testing.T) {
	srv := sharedConsul(t)
	b := open(t, consul.Config{URL: srv.URL})
	x := session(t, b, time.Minute)
	put(t, b, "/service/main/leader", "a", x)
	kv, err := srv.Get(within(t, limit), "service/main/leader")
	if err != nil || kv == nil || string(kv.Value) != "a" || kv.Session != x.ID() {
		t.Fatalf("consul has %+v, %v", kv, err)
	}
	if err := srv.Put(within(t, limit), "service/main/config", `{"ttl":30}`); err != nil {
		t.Fatal(err)
	}
	s := read(t, b, "/service/main/")
	if len(s.Entries) != 2 || s.Entries[0].Key != "/service/main/config" || string(s.Entries[0].Value) != `{"ttl":30}` {
		t.Errorf("read %+v", s.Entries)
	}
	_, err = b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "service/main/config"}}})
	if err == nil || !strings.Contains(err.Error(), "slash") {
		t.Errorf("a key without a slash: %v", err)
	}
}

// TestSameValueIsAWrite: writing the same value gives a new version, although Consul itself would
// keep the index.
func TestSameValueIsAWrite(t *testing.T) {
	b := open(t, consul.Config{URL: sharedConsul(t).URL})
	x := session(t, b, time.Minute)
	for _, bound := range []dcs.Session{nil, x} {
		first := put(t, b, "/c/k", "v", bound)
		second := put(t, b, "/c/k", "v", bound)
		if e := get(t, b, "/c/k"); second <= first || e.Version != second || e.Created > first {
			t.Errorf("versions %d, %d; the entry %+v", first, second, e)
		}
	}
}

// TestTxnWithStaleCache: a transaction obeys its conditions even if another client has changed the
// key and the cache is stale.
//
//evidence:renewal
func TestTxnWithStaleCache(t *testing.T) {
	srv := sharedConsul(t)
	b, other := open(t, consul.Config{URL: srv.URL}), open(t, consul.Config{URL: srv.URL})
	x, y := session(t, b, time.Minute), session(t, other, time.Minute)
	apply := func(tx dcs.Txn) error {
		_, err := b.Apply(within(t, limit), tx)
		return err
	}
	created := put(t, b, "/c/k", "v", x)
	sameCreation := dcs.Cond{Key: "/c/k", Created: created}
	writeIf := func(conds ...dcs.Cond) error {
		return apply(dcs.Txn{If: conds, Do: []dcs.Write{{Key: "/c/other"}}})
	}

	touched := put(t, other, "/c/k", "w", x) // another write, the same creation
	writeOther := []dcs.Write{{Key: "/c/other", Value: []byte("1")}}
	if err := apply(dcs.Txn{If: []dcs.Cond{sameCreation}, Do: writeOther}); err != nil {
		t.Errorf("the key still lives: %v", err)
	}
	if err := writeIf(sameCreation, dcs.Cond{Key: "/c/k", Value: []byte("v")}); !errors.Is(err, dcs.ErrConflict) {
		t.Errorf("another value: %v", err)
	}
	if err := writeIf(dcs.Cond{Key: "/c/k", Created: created, Version: touched, Value: []byte("w")}); err != nil {
		t.Errorf("the same write: %v", err)
	}

	put(t, other, "/c/k", "w", y) // another session
	put(t, b, "/c/k", "x", x)     // and back, without a condition
	put(t, other, "/c/k", "w", nil)
	put(t, b, "/c/k", "x", x)
	put(t, b, "/c/k", "y", nil)
	if e := get(t, b, "/c/k"); e.Session != "" || e.Created != created || string(e.Value) != "y" {
		t.Errorf("after all of that: %+v", e)
	}

	again := dcs.Txn{Do: []dcs.Write{{Key: "/c/k", Delete: true}}}
	if _, err := other.Apply(within(t, limit), again); err != nil {
		t.Fatal(err)
	}
	if err := writeIf(sameCreation); !errors.Is(err, dcs.ErrConflict) {
		t.Errorf("the key is gone: %v", err)
	}
	put(t, other, "/c/k", "y", nil)
	if err := writeIf(sameCreation); !errors.Is(err, dcs.ErrConflict) {
		t.Errorf("the key was created again: %v", err)
	}
}

// TestLargeValues: 512 KiB is more than Consul accepts in a transaction. Such a value can still be
// written on its own, with conditions.
func TestLargeValues(t *testing.T) {
	b := open(t, consul.Config{URL: sharedConsul(t).URL})
	big := bytes.Repeat([]byte("tanist! "), 64<<10)
	write := dcs.Write{Key: "/c/history", Value: big}
	create := dcs.Txn{If: []dcs.Cond{{Key: "/c/history", Absent: true}}, Do: []dcs.Write{write}}
	a, err := b.Apply(within(t, limit), create)
	if err != nil {
		t.Fatal(err)
	}
	if e := get(t, b, "/c/history"); e == nil || e.Version != a.Version || !bytes.Equal(e.Value, big) {
		t.Fatalf("applied as %d, read as %d", a.Version, e.Version)
	}
	_, err = b.Apply(within(t, limit), create)
	wantError(t, err, dcs.ErrConflict, "")
	update := dcs.Txn{If: []dcs.Cond{{Key: "/c/history", Created: a.Version}}, Do: []dcs.Write{write}}
	if _, err := b.Apply(within(t, limit), update); err != nil {
		t.Fatal(err)
	}
	_, err = b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{write, {Key: "/c/other"}}})
	wantError(t, err, dcs.ErrUnavailable, "raise limits.txn_max_req_len on the servers")
	write.Value = append(big, 1)
	_, err = b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{write}})
	wantError(t, err, dcs.ErrUnavailable, "raise limits.kv_max_value_size on the servers")
}

// TestLostResponseIsUnknown: a write whose response is lost may have happened. A renewal without a
// response does not lose the session. A write that was never sent certainly did not happen.
//
//evidence:partition
func TestLostResponseIsUnknown(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for deadlines")
	}
	srv := sharedConsul(t)
	p := proxy(t, srv)
	b, direct := open(t, consul.Config{URL: "http://" + p.Addr()}), open(t, consul.Config{URL: srv.URL})
	x := session(t, b, 4*time.Minute)
	put(t, b, "/c/leader", "a", x)
	mine := dcs.Cond{Key: "/c/leader", Session: x.ID()}
	write := dcs.Txn{If: []dcs.Cond{mine}, Do: []dcs.Write{{Key: "/c/status", Value: []byte("1")}}}
	const silent = "the agent hangs, or packets to it are dropped"
	for _, mode := range []faultproxy.Mode{faultproxy.DropReplies, faultproxy.HalfOpen} {
		p.Set(mode)
		_, err := b.Apply(within(t, short), write)
		wantError(t, err, dcs.ErrUnknown, silent)
		_, err = x.Confirm(within(t, short), dcs.Txn{If: []dcs.Cond{mine}})
		wantError(t, err, dcs.ErrUnknown, silent)
		_, err = x.KeepAlive(within(t, short))
		wantError(t, err, dcs.ErrUnknown, silent)
		_, err = b.Read(within(t, short), "/c/")
		wantError(t, err, dcs.ErrUnavailable, silent)
		p.Set(faultproxy.Pass)
		if _, err := x.Confirm(within(t, limit), dcs.Txn{If: []dcs.Cond{mine}}); err != nil {
			t.Fatal(err)
		}
	}
	if e := get(t, direct, "/c/status"); e == nil {
		t.Error("the write whose answer was lost did not happen: the proxy is at fault")
	}
	nobody := open(t, consul.Config{URL: "http://" + servertest.FreeAddress(t)})
	_, err := nobody.Apply(within(t, short), write)
	wantError(t, err, dcs.ErrUnavailable, "nothing listens there: is the Consul agent running?")
}

// TestRequestWaitsForTheAgent: an agent that refuses connections for a while delays a request, but
// does not fail it.
//
//evidence:partition
//evidence:dcs-restart
func TestRequestWaitsForTheAgent(t *testing.T) {
	p := proxy(t, sharedConsul(t))
	b := open(t, consul.Config{URL: "http://" + p.Addr()})
	put(t, b, "/c/k", "1", nil)
	p.Set(faultproxy.Cut)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := b.Read(ctx, "/c/")
		done <- err
	}()
	for tries := p.Accepted(); p.Accepted() < tries+3; { // it keeps trying
		select {
		case err := <-done:
			t.Fatalf("gave up: %v", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	p.Set(faultproxy.Pass)
	if err := <-done; err != nil {
		t.Error(err)
	}
}
