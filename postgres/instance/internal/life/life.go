// Package life tracks the background goroutines of an Instance until it is closed.
package life

import (
	"context"
	"sync"
)

// Group is a set of goroutines with a shared lifetime.
type Life struct {
	ctx context.Context
	end context.CancelFunc
	all sync.WaitGroup
}

// Begin starts a Group. The caller must call End.
func Begin() *Life {
	l := &Life{}
	l.ctx, l.end = context.WithCancel(context.Background())
	return l
}

// Go runs f in a goroutine. Its context ends with l.
func (l *Life) Go(f func(ctx context.Context)) { l.all.Go(func() { f(l.ctx) }) }

// End cancels the context of all goroutines.
func (l *Life) End() { l.end() }

// Wait returns when all goroutines have finished.
func (l *Life) Wait() { l.all.Wait() }
