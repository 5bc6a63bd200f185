//go:build linux

// Package fault is the catalogue of what tests do to a real cluster: faults with their ends, and
// an operator's planned stops. The caller chooses the node and the duration, and package judge says
// whether the cluster has kept its guarantees.
//
//	err := fault.HostLost.During(ctx, leader, fault.AwaitSuccessor)
package fault

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Step does something to a node, or waits.
type Step func(context.Context, *testcluster.Node) error

// Fault is something that goes wrong with a node. End is nil if there is nothing to undo.
type Fault struct{ Begin, End Step }

// During keeps the fault on n while the steps run. It also ends a partial or interrupted fault.
func (f Fault) During(ctx context.Context, n *testcluster.Node, steps ...Step) error {
	err := Sequence(f.Begin, Sequence(steps...))(ctx, n)
	ctx, cancel := harness.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return errors.Join(err, Sequence(f.End)(ctx, n))
}

// Sequence runs steps until one fails. It skips those that are nil.
func Sequence(steps ...Step) Step {
	return func(ctx context.Context, n *testcluster.Node) (err error) {
		for _, step := range steps {
			if step != nil && err == nil {
				err = step(ctx, n)
			}
		}
		return err
	}
}

// Wait lets d pass.
func Wait(d time.Duration) Step {
	return func(ctx context.Context, _ *testcluster.Node) error { return harness.Sleep(ctx, d) }
}

// Do is a step that needs no node.
func Do(f func() error) Step { return func(context.Context, *testcluster.Node) error { return f() } }

// SQL runs statements on the node's server.
func SQL(statements ...string) Step {
	return func(ctx context.Context, n *testcluster.Node) error { return n.Exec(ctx, statements...) }
}

// AwaitSuccessor waits until another node leads.
func AwaitSuccessor(ctx context.Context, n *testcluster.Node) error {
	_, err := n.Cluster().WaitLeader(ctx, n)
	return err
}

// starting orders two faults that end by starting the same agent.
var starting sync.Mutex

// StartAgents starts those that do not run, as a service manager would.
func StartAgents(nodes ...*testcluster.Node) (err error) {
	starting.Lock()
	defer starting.Unlock()
	for _, n := range nodes {
		if !n.Running() {
			err = errors.Join(err, n.Start())
		}
	}
	return err
}
