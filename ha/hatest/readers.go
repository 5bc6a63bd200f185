package hatest

import (
	"context"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// A monitor that polls GET /cluster reads through the node's store client, and the node does not
// get the result. Readers use no random numbers and take no time, so they must not change a
// history.

const readerCountsAsNode defect = "the store client takes a monitor's read for the node's"

// hasReaders reports whether this history has monitors. Most have none, because reads are slow.
func (w *World) hasReaders() bool { return (w.opts.Seed%8 == 0) != w.opts.swapsReaders }

// serveReader lets a monitor read just before a request of the node, when it can hide the most.
func (a *agent) serveReader() {
	w, ctx := a.n.w, context.Background()
	if !w.hasReaders() || a.firstReadAt.IsZero() || a.n.storeCut || w.storeDown {
		return
	}
	if w.opts.defect == readerCountsAsNode {
		ctx = dcs.ForNode(ctx)
	}
	a.backend.Inject(func(memory.Op) memory.Fate { return memory.Served })
	if _, err := a.client.Load(ctx); err != nil {
		w.violate("a monitor cannot read the cluster through %s: %v", a.n.name, err)
	}
}
