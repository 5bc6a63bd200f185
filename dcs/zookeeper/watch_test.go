package zookeeper_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// countingContext counts the functions that wait for its end.
type countingContext struct {
	context.Context
	waiting atomic.Int64
}

// Value hides the embedded context from package context, which would otherwise bypass AfterFunc.
func (l *countingContext) Value(any) any { return nil }

// AfterFunc is what package context asks a foreign context for.
func (l *countingContext) AfterFunc(f func()) (stop func() bool) {
	l.waiting.Add(1)
	unhook := context.AfterFunc(l.Context, func() { l.waiting.Add(-1); f() })
	return func() bool {
		stopped := unhook()
		if stopped {
			l.waiting.Add(-1)
		}
		return stopped
	}
}

// TestLostWatchIsForgotten: the context of a watch lives as long as the agent, but a connection
// only until it breaks. The function that waits for the context must go with the connection, or
// each reconnect would leak one.
func TestLostWatchIsForgotten(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers of its own")
	}
	s := servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{})[0]
	p := proxy(t, s)
	b := open(t, zookeeper.Config{Hosts: []string{p.Addr()}})
	ctx := &countingContext{Context: within(t, limit)}
	for range 3 {
		hints, err := b.Watch(ctx, folder)
		if err != nil {
			t.Fatal(err)
		}
		if n := ctx.waiting.Load(); n != 1 {
			t.Fatalf("%d functions wait for the end of the context of one watch", n)
		}
		p.Set(faultproxy.Cut)
		p.Set(faultproxy.Pass)
		for range hints {
		}
	}
	if n := ctx.waiting.Load(); n != 0 {
		t.Errorf("%d functions wait for the end of a context whose watches are over", n)
	}
}
