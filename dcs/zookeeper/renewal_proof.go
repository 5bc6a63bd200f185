package zookeeper

import (
	"context"
	"slices"
	"sync"
	"time"
)

// renewalProof tracks when a session was last certainly prolonged. An acknowledged write proves
// little. The leader keeps the timers, and a follower reports the activity only in its reply to the
// leader's next ping, half a tick later. So the proof takes three requests on one connection:
//
//  1. The write that prolongs the session.
//  2. A write that is sent a tick after the first was acknowledged. Its commit follows that ping,
//     so the follower has replied to the ping when it acknowledges this write.
//  3. A write or a sync that is sent after that. It follows the ping's reply to the leader.
type renewalProof struct {
	clock func() time.Time

	mu       sync.Mutex
	tick     time.Duration
	proven   time.Time // when the newest request was sent that has certainly prolonged the session
	conn     *conn
	unproven []ackedWrite // writes over that connection that are not proven yet
}

// ackedWrite is a write that the server has acknowledged.
type ackedWrite struct {
	sent, ackedAt time.Time
	reportedAt    time.Time // when its second request was acknowledged
}

func (w ackedWrite) isReported() bool { return !w.reportedAt.IsZero() }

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
	p.proveReported(sent)
	for i, w := range p.unproven {
		if !w.isReported() && !w.ackedAt.Add(p.tick).After(sent) {
			p.unproven[i].reportedAt = at
		}
	}
	p.unproven = append(p.unproven, ackedWrite{sent: sent, ackedAt: at})
}

// complete sends the third request if a write lacks only that. A sync passes through the leader,
// but costs no transaction.
func (p *renewalProof) complete(ctx context.Context, c *conn) error {
	p.mu.Lock()
	isNeeded := slices.ContainsFunc(p.unproven, ackedWrite.isReported) || p.conn != c
	p.mu.Unlock()
	if !isNeeded {
		return nil
	}
	sent := p.clock()
	if err := c.do(ctx, func() error { _, err := c.zk.Sync("/"); return err }); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == c {
		p.proveReported(sent)
	}
	return nil
}

// proveReported records that the leader has answered a third request. The caller holds mu.
func (p *renewalProof) proveReported(sent time.Time) {
	open := p.unproven[:0]
	for _, w := range p.unproven {
		switch {
		case !w.isReported() || w.reportedAt.After(sent):
			open = append(open, w)
		case w.sent.After(p.proven):
			p.proven = w.sent
		}
	}
	p.unproven = open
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
