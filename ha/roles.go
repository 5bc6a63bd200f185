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
	Old, New dcs.Role // Old is "" in the first one: the role in which the node has found its server
	Status   *Status  // when it had changed; Node.Status has the newest
}

// roleLink is a change, and the way to the next one. Whoever holds one misses nothing that comes
// after it, however slow he is, and the node waits for nobody.
type roleLink struct {
	RoleChange
	next *roleLink     // set when more is closed
	more chan struct{} // closed by the next change
}

// roleChain is its newest link.
type roleChain struct{ last atomic.Pointer[roleLink] }

func newRoleLink(c RoleChange) *roleLink { return &roleLink{RoleChange: c, more: make(chan struct{})} }

// add notes the role of s, if it is another one. Only one goroutine publishes.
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
	close(last.more)
}

// Changes yields each change of the role of the node's server, none left out, in order, until ctx
// ends or the node has ended. The first one is what brought the present role. It begins with the
// call, not with the loop over it. A slow caller gets each change later, and delays nobody.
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
			case <-link.more:
				continue
			default:
			}
			select {
			case <-link.more:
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

// lastRole is how long Run waits for the last call of Config.OnRole.
const lastRole = 10 * time.Second

// tellRoles begins to call Config.OnRole. The function that it returns waits, after the node's end,
// until all was told.
func (n *Node) tellRoles() (wait func()) {
	tell := n.cfg.OnRole
	if tell == nil {
		return func() {}
	}
	told := make(chan struct{})
	changes := n.Changes(context.Background())
	go func() { // ends with the node
		defer close(told)
		for c := range changes {
			tell(c.Old, c.New, c.Status)
		}
	}()
	return func() {
		late, release := n.cfg.Clock.At(n.cfg.Clock.Now().Add(lastRole))
		defer release()
		select {
		case <-told:
		case <-late:
			n.cfg.Logger.Warn("OnRole has not returned; the node does not wait for it any longer", "after", lastRole)
		}
	}
}
