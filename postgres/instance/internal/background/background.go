// Package background tracks the background goroutines of an Instance until it is closed.
package background

import (
	"context"
	"sync"
)

// Group is a set of goroutines with a shared lifetime.
type Group struct {
	ctx context.Context
	end context.CancelFunc
	all sync.WaitGroup
}

// Begin starts a Group. The caller must call End.
func Begin() *Group {
	l := &Group{}
	l.ctx, l.end = context.WithCancel(context.Background())
	return l
}

// Go runs f in a goroutine. Its context ends with l.
func (l *Group) Go(f func(ctx context.Context)) { l.all.Go(func() { f(l.ctx) }) }

// End cancels the context of all goroutines.
func (l *Group) End() { l.end() }

// Wait returns when all goroutines have finished.
func (l *Group) Wait() { l.all.Wait() }
