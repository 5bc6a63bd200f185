package wire

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
)

// testNestedScopes runs the clusters 15 and 15/main on one store, and removes the first.
func testNestedScopes(ctx context.Context, t *testing.T, cfg config.Config) {
	cfg.Namespace = "nested"
	outer, inner := newLeaderClient(ctx, t, cfg, "15", "a"), newLeaderClient(ctx, t, cfg, "15/main", "b")
	check := func(c *dcs.Client, leader string, members int, clusters ...string) {
		t.Helper()
		got, err := c.Load(ctx)
		if err != nil || got.LeaderName() != leader || len(got.Members) != members || len(got.Problems) > 0 {
			t.Errorf("%s: %+v, %v", c.Prefix(), got, err)
		}
		if names, err := c.Clusters(ctx); err != nil || clusters != nil && !slices.Equal(names, clusters) {
			t.Errorf("clusters: %v, %v", names, err)
		}
	}
	check(outer, "a", 1, "15", "15/main")
	check(inner, "b", 1, "15", "15/main")
	if err := outer.Remove(ctx); err != nil {
		t.Fatal(err)
	}
	check(outer, "", 0, "15/main")
	check(inner, "b", 1)
}

func newLeaderClient(ctx context.Context, t *testing.T, cfg config.Config, scope, name string) *dcs.Client {
	t.Helper()
	cfg.Scope, cfg.Name = scope, name
	store, err := Backend(&cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	c := dcs.NewClient(store, dcs.Options{Namespace: cfg.Namespace, Scope: scope, Name: name})
	if _, err := c.KeepAlive(ctx, dcs.KeepAlive{TTL: time.Minute}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Acquire(ctx, dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}}); err != nil {
		t.Fatal(err)
	}
	return c
}

// testOneBackendForAll has a tool read, change and remove clusters that members have made.
func testOneBackendForAll(ctx context.Context, t *testing.T, cfg config.Config) {
	for _, cfg.Namespace = range []string{"fleet", "/"} {
		tool, err := Backend(&cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tool.Close()
		scopes := []string{"one", "two"}
		for _, scope := range scopes {
			member := newLeaderClient(ctx, t, cfg, scope, "a")
			c := dcs.NewClient(tool, dcs.Options{Namespace: cfg.Namespace, Scope: scope})
			if err := c.PutConfig(ctx, 0, []byte(`{}`)); err != nil {
				t.Fatal(err)
			}
			if got, err := member.Load(ctx); err != nil || got.Config == nil {
				t.Fatalf("%s: %+v, %v", scope, got, err)
			}
		}
		for i, scope := range scopes {
			if err := dcs.NewClient(tool, dcs.Options{Namespace: cfg.Namespace, Scope: scope}).Remove(ctx); err != nil {
				t.Fatal(err)
			}
			if got, err := dcs.Scopes(ctx, tool, cfg.Namespace); err != nil || !slices.Equal(got, scopes[i+1:]) {
				t.Errorf("without %s: %v, %v", scope, got, err)
			}
		}
	}
}
