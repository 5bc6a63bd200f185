package ha

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// Submit hands c to the node and waits for its answer, until ctx ends. It returns ErrStopped from a
// node that has ended. A node whose Run was not called yet answers later.
func (n *Node) Submit(ctx context.Context, c Command) (Answer, error) {
	ch := make(chan Answer, 1)
	n.commands.Lock()
	n.commands.next++
	id := n.commands.next
	n.commands.waiting[id] = ch
	n.commands.Unlock()
	select {
	case n.events <- Commanded{ID: id, Command: c}:
	case <-n.ended:
		return n.abandonCommand(id, ch, ErrStopped)
	case <-ctx.Done():
		return n.abandonCommand(id, ch, context.Cause(ctx))
	}
	select {
	case a := <-ch:
		return a, nil
	case <-n.ended:
		return n.abandonCommand(id, ch, ErrStopped)
	case <-ctx.Done():
		a, err := n.abandonCommand(id, ch, context.Cause(ctx))
		select {
		case n.events <- CommandDropped{ID: id}:
		default: // the queue is full: findAbandonedCommand handles it
		}
		return a, err
	}
}

// abandonCommand stops waiting for a command. It returns err, unless the answer has just arrived.
func (n *Node) abandonCommand(id uint64, ch <-chan Answer, err error) (Answer, error) {
	n.forgetCommand(id)
	select {
	case a := <-ch:
		return a, nil
	default:
		return Answer{}, err
	}
}

// findAbandonedCommand finds a command in the view that no caller waits for any more, because its
// CommandDropped did not fit in the queue.
func (n *Node) findAbandonedCommand() (id uint64, found bool) {
	pending := n.machine.view.Commands
	if len(pending) == 0 {
		return 0, false
	}
	n.commands.Lock()
	defer n.commands.Unlock()
	for _, c := range pending {
		if n.commands.waiting[c.ID] == nil {
			return c.ID, true
		}
	}
	return 0, false
}

func (n *Node) forgetCommand(id uint64) {
	n.commands.Lock()
	delete(n.commands.waiting, id)
	n.commands.Unlock()
}

func (n *Node) reply(now time.Time, r Reply) {
	n.commands.Lock()
	ch := n.commands.waiting[r.Command]
	delete(n.commands.waiting, r.Command)
	n.commands.Unlock()
	if ch == nil {
		return
	}
	l := &n.machine.view.Local
	a := Answer{Observed: l.Obs, ObservedAt: l.Sent, Refused: r.Refused, Off: r.Off}
	if r.Promise != nil {
		a.Promise = r.Promise.Until.Sub(now)
	}
	ch <- a
}

// Ask submits a command to a node and waits for the reply, which has only the fields that this
// command fills.
func Ask[R any](ctx context.Context, node Asker, c CommandFor[R]) (R, error) {
	a, err := node.Submit(ctx, c)
	return nodeapi.ReplyTo(c, a), err
}

// Reload makes s the settings, for example to change a tag. The member publishes the change shortly
// after Reload has returned. A node that has ended ignores it.
//
// s must be what Config.Parse now returns for the present dynamic configuration, because the next
// change of that configuration replaces s. Do not derive s from Status().Settings: there, each tag
// is set in both forms of [Tags], so clearing one form leaves it on. If the node belongs to an
// agent, call the agent's Reload instead.
func (n *Node) Reload(s Settings) {
	select {
	case n.events <- SettingsChanged{Settings: s}:
	case <-n.ended:
	}
}

// Glance requests a fresh observation of the server, and does not wait for it.
func (n *Node) Glance() {
	select {
	case n.events <- Commanded{Command: Look{}}:
	default: // the queue is full, so the node is busy and observes anyway
	}
}
