package wire

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/operate"
)

// watchOf returns a function that waits until a watch reports that leader. "removed" stands for
// the removal of the cluster.
func watchOf(ctx context.Context, t *testing.T, cfg config.Config) (await func(cluster, leader string)) {
	store, err := Backend(&cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	next, stop := iter.Pull2(operate.New(store, operate.Options{Namespace: cfg.Namespace}).Watch(ctx))
	t.Cleanup(stop)
	return func(cluster, leader string) {
		t.Helper()
		for {
			c, err, ok := next()
			switch {
			case !ok:
				t.Fatalf("no report of %s, %s", cluster, leader)
			case err != nil:
				t.Log(err)
			case c.Name == cluster && (c.New == nil && leader == "removed" || c.New != nil && c.New.Leader == leader):
				return
			}
		}
	}
}

func testWatchOfAFleet(ctx context.Context, t *testing.T, cfg config.Config) {
	cfg.Namespace = "watched"
	first, await := newLeaderClient(ctx, t, cfg, "first", "a"), watchOf(ctx, t, cfg)
	await("first", "a")
	newLeaderClient(ctx, t, cfg, "second", "b")
	await("second", "b")
	if err := first.Remove(ctx); err != nil {
		t.Fatal(err)
	}
	await("first", "removed")
}

// etcd's own counters show that a position causes no read.
func TestWatchOfAFleetInEtcd(t *testing.T) {
	server := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	at := func(endpoint string) config.Config {
		hosts := []config.HostPort{mustHostPort(t, endpoint)}
		return config.Config{Etcd3: &config.Etcd3{Hosts: hosts, Protocol: "http"}}
	}
	proxy, err := faultproxy.Listen(mustHostPort(t, server.Endpoint).String())
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	reads := func() int {
		handled, err := server.Handled(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return handled["Range"]
	}
	one := newLeaderClient(ctx, t, at(server.Endpoint), "one", "a")
	// The first write of the member key after an election is announced in /news.
	first := dcs.KeepAlive{TTL: time.Minute, Member: dcs.MemberData{XLogLocation: 1000}}
	if _, err := one.KeepAlive(ctx, first); err != nil {
		t.Fatal(err)
	}
	await := watchOf(ctx, t, at(proxy.Addr()))
	await("one", "a")
	for position := range uint64(100) {
		alive := dcs.KeepAlive{TTL: time.Minute, Member: dcs.MemberData{XLogLocation: position}}
		if _, err := one.KeepAlive(ctx, alive); err != nil {
			t.Fatal(err)
		}
	}
	newLeaderClient(ctx, t, at(server.Endpoint), "two", "b")
	before := reads() // the watch only runs within await
	await("two", "b") // its hints come after those of the positions
	if n := reads() - before; n != 1 || proxy.Accepted() != 1 {
		t.Errorf("%d reads on %d connections", n, proxy.Accepted())
	}
	proxy.Set(faultproxy.Cut)
	if err := one.Remove(ctx); err != nil {
		t.Fatal(err)
	}
	proxy.Set(faultproxy.Pass)
	await("one", "removed")
}
