package zookeeper

import (
	"sync"
	"time"
)

// renewalProof tracks when a session was last certainly prolonged. An acknowledged write proves
// little. The leader keeps the timers, and a follower reports the activity only in its reply to the
// leader's next ping, half a tick later. The proof is a second acknowledged write on the same
// connection, sent a tick after the first was acknowledged. It came after that ping, so the leader
// knows of the first write.
type renewalProof struct {
	clock func() time.Time

	mu       sync.Mutex
	tick     time.Duration
	proven   time.Time // when the newest request was sent that has certainly prolonged the session
	conn     *conn
	unproven []ackedWrite // writes over that connection that are not proven yet
}

// ackedWrite is a write that the server has acknowledged.
type ackedWrite struct{ sent, ackedAt time.Time }

// now is called before a write is sent. A nil proof returns the zero time.
func (p *renewalProof) now() time.Time {
	if p == nil {
		return time.Time{}
	}
	return p.clock()
}

// recordAck records that a write over c, sent no earlier than sent, was acknowledged.
func (p *renewalProof) recordAck(c *conn, sent time.Time) {
	if p == nil {
		return
	}
	at := p.clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn != c {
		p.conn, p.unproven = c, nil
	}
	open := p.unproven[:0]
	for _, w := range p.unproven {
		switch {
		case w.ackedAt.Add(p.tick).After(sent):
			open = append(open, w)
		case w.sent.After(p.proven):
			p.proven = w.sent
		}
	}
	p.unproven = append(open, ackedWrite{sent, at})
}

func (p *renewalProof) age() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, p.clock().Sub(p.proven))
}

// currentTick returns the minimum time between the two writes of a proof.
func (p *renewalProof) currentTick() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tick
}

// raiseTick makes later proofs take at least tick, and reports whether that is longer than before.
func (p *renewalProof) raiseTick(tick time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	longer := tick > p.tick
	p.tick = max(p.tick, tick)
	return longer
}
