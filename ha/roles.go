package ha

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// RoleChange is a change in the role of a node's server.
type RoleChange struct {
	Old, New dcs.Role // Old is empty in the first change, whose New is the role found at the start
	Status   *Status  // as of the change; Node.Status has the newest
}

// roleLink is an element of a linked list of changes. A reader that holds one misses no later
// change, however slow it is, and the node never waits for a reader.
type roleLink struct {
	RoleChange
	next    *roleLink     // set when more is closed
	hasNext chan struct{} // closed by the next change
}

// roleChain holds the newest link of the list.
type roleChain struct{ last atomic.Pointer[roleLink] }

func newRoleLink(c RoleChange) *roleLink {
	return &roleLink{RoleChange: c, hasNext: make(chan struct{})}
}

// add appends the role of s if it has changed. Only one goroutine calls it.
func (c *roleChain) add(s *Status) {
	last := c.last.Load()
	if last == nil {
		last = newRoleLink(RoleChange{})
		c.last.Store(last)
	}
	if s.ObservedAt.IsZero() || s.Role == last.New {
		return
	}
	last.next = newRoleLink(RoleChange{last.New, s.Role, s})
	c.last.Store(last.next)
	close(last.hasNext)
}

// Changes yields every change of the server's role, in order, until ctx ends or the node has ended.
// The first one is the change that brought the present role. The sequence begins at the call, not
// at the loop over it. A slow caller gets each change later, and does not delay the node.
//
//	for c := range node.Changes(ctx) {
//		log.Printf("%s became %s", c.Old, c.New)
//	}
//
// The role says what the server is, not that clients may write to it: that is [Status.Writable].
func (n *Node) Changes(ctx context.Context) iter.Seq[RoleChange] {
	first := n.roles.last.Load()
	return func(yield func(RoleChange) bool) {
		for link := first; link.New == "" || yield(link.RoleChange); link = link.next {
			select {
			case <-link.hasNext:
				continue
			default:
			}
			select {
			case <-link.hasNext:
			case <-ctx.Done():
				return
			case <-n.ended:
				if link.next == nil { // nothing is published any more
					return
				}
			}
		}
	}
}

// onRoleTimeout is how long Run waits for the last call of Config.OnRole.
const onRoleTimeout = 10 * time.Second

// startRoleCallbacks begins to call Config.OnRole. After the node's end, the returned function
// waits for the last call.
func (n *Node) startRoleCallbacks() (wait func()) {
	onRole := n.cfg.OnRole
	if onRole == nil {
		return func() {}
	}
	done := make(chan struct{})
	changes := n.Changes(context.Background())
	go func() { // ends with the node
		defer close(done)
		for c := range changes {
			onRole(c.Old, c.New, c.Status)
		}
	}()
	return func() {
		late, release := n.cfg.Clock.At(n.cfg.Clock.Now().Add(onRoleTimeout))
		defer release()
		select {
		case <-done:
		case <-late:
			n.cfg.Logger.Warn("OnRole has not returned; the node does not wait for it any longer",
				"after", onRoleTimeout)
		}
	}
}
