// Package storetest has helpers that the tests of all store adapters share. Each helper fails the
// test on an error.
package storetest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/testcert"
)

// Limit is the timeout that ends a hung test. No test measures time with it.
const Limit = 3 * time.Minute

// Within returns a context that ends after d, or with the test.
func Within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// Session opens a session.
func Session(t testing.TB, b dcs.Backend, ttl time.Duration) dcs.Session {
	t.Helper()
	return PrepareSession(t, b, ttl, func(dcs.Session) error { return nil })
}

// PrepareSession opens a session and runs steps, which need it alive. If a busy machine made them
// outlast its TTL, it starts over with another session. A session that is lost earlier fails the
// test.
func PrepareSession(t testing.TB, b dcs.Backend, ttl time.Duration, steps func(dcs.Session) error) dcs.Session {
	t.Helper()
	for tries := 1; ; tries++ {
		began, promised := time.Now(), ttl
		x, err := b.OpenSession(Within(t, Limit), ttl)
		if err == nil {
			promised = x.TTL()
			err = steps(x)
		}
		if err == nil {
			return x
		}
		if took := time.Since(began); !errors.Is(err, dcs.ErrSessionLost) || took < promised || tries == 10 {
			t.Fatalf("%s after a session of %s was asked for: %v", took, promised, err)
		}
	}
}

// Put writes a key, and returns the version that it has then.
func Put(t testing.TB, b dcs.Backend, key, value string, x dcs.Session) dcs.Version {
	t.Helper()
	a, err := b.Apply(Within(t, Limit), dcs.Txn{Do: []dcs.Write{{Key: key, Value: []byte(value), Session: x}}})
	if err != nil {
		t.Fatalf("put %s: %v", key, err)
	}
	return a.Version
}

// Read reads everything below prefix.
func Read(t testing.TB, b dcs.Backend, prefix string) dcs.Snapshot {
	t.Helper()
	s, err := b.Read(Within(t, Limit), prefix)
	if err != nil {
		t.Fatalf("read %s: %v", prefix, err)
	}
	return s
}

// Get reads one key; nil: there is none.
func Get(t testing.TB, b dcs.Backend, key string) *dcs.Entry {
	t.Helper()
	for _, e := range Read(t, b, key).Entries {
		if e.Key == key {
			return &e
		}
	}
	return nil
}

// AwaitGone waits until a key has disappeared, woken by hints.
func AwaitGone(t testing.TB, b dcs.Backend, key string) {
	t.Helper()
	hints, err := b.Watch(Within(t, Limit), key)
	if err != nil {
		t.Fatal(err)
	}
	for Get(t, b, key) != nil {
		if _, ok := <-hints; !ok {
			t.Fatalf("the watch of %s ended before the key did", key)
		}
	}
}

// AwaitEnd waits until a watch has ended.
func AwaitEnd(t testing.TB, hints <-chan dcs.Hint) {
	t.Helper()
	timeout := time.After(Limit)
	for {
		select {
		case _, open := <-hints:
			if !open {
				return
			}
		case <-timeout:
			t.Fatal("the watch goes on")
		}
	}
}

// WantError checks that err is a StoreError of the class, and has the hint unless that is empty.
func WantError(t testing.TB, err, class error, hint string) {
	t.Helper()
	var e *dcs.StoreError
	if !errors.Is(err, class) || !errors.As(err, &e) {
		t.Fatalf("got error %v, want %v", err, class)
	}
	if hint != "" && e.Hint != hint {
		t.Fatalf("got %v with the hint %q; want the hint %q", err, e.Hint, hint)
	}
}

// WantUnreadable checks that a read of prefix is unavailable with hint, and returns the error. Such
// a read lasts until its deadline, so d should be short. If the time ran out without a reply from
// the server, the read is retried with a longer timeout.
func WantUnreadable(t testing.TB, b dcs.Backend, prefix string, d time.Duration, hint string) error {
	t.Helper()
	for longest := 8 * d; ; d *= 2 {
		began := time.Now()
		_, err := b.Read(Within(t, d), prefix)
		var e *dcs.StoreError
		timedOut := errors.As(err, &e) && time.Since(began) >= d && (e.Hint == "" || strings.Contains(e.Hint, "hang"))
		if !timedOut || hint == "" || e.Hint == hint || d == longest {
			WantError(t, err, dcs.ErrUnavailable, hint)
			return err
		}
		t.Logf("no answer within %s: %v", d, err)
	}
}

// Authority creates a certificate authority.
func Authority(t testing.TB, name string) *testcert.CA {
	t.Helper()
	ca, err := testcert.New(t.TempDir(), name)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// Issue makes a certificate for hosts.
func Issue(t testing.TB, ca *testcert.CA, name string, hosts ...string) testcert.Files {
	t.Helper()
	f, err := ca.Issue(name, hosts...)
	if err != nil {
		t.Fatal(err)
	}
	return f
}
