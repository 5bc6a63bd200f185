package etcdmember

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
)

const (
	leadershipInterval = time.Second
	successorTimeout   = 2 * time.Second // a TLS connection to a distant site takes four round trips
	transferTimeout    = 5 * time.Second
	// maxTransferPause bounds the pause between two transfers of a leadership that keeps returning.
	maxTransferPause = 10 * time.Minute
)

// AvoidLeadership keeps etcd's leader off this host, and out of its site, while node is the
// primary. A new leader of etcd restarts the time of all leases, so losing both together would
// delay the failover by an election and up to a ttl. It returns when ctx ends.
func (m *Member) AvoidLeadership(ctx context.Context, node *ha.Node) {
	ticker := time.NewTicker(leadershipInterval)
	defer ticker.Stop()
	var pace transferPace
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		m.checkLeadership(ctx, node, &pace)
	}
}

// statusSource is the part of ha.Node that says whether it is the primary.
type statusSource interface {
	Status() *ha.Status
	Now() time.Time
}

func (m *Member) checkLeadership(ctx context.Context, node statusSource, pace *transferPace) {
	server, st, now := m.currentServer(), node.Status(), node.Now()
	if server == nil || st == nil {
		return
	}
	asking, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	leader, moves := planMoves(server.Members(asking), m.config.Name, st)
	if !pace.isDue(now, isSettledLeader(st, now), len(moves) > 0) {
		return
	}
	for _, mv := range moves {
		successor, ok := findSuccessor(ctx, server, mv)
		if !isSettledLeader(node.Status(), node.Now()) { // a switchover may have begun meanwhile
			return
		}
		if ok {
			m.transfer(ctx, server, leader, successor, mv.awayFrom)
			pace.recordTransfer(node.Now(), st.Settings.TTL)
			return
		}
	}
}

func findSuccessor(ctx context.Context, server *etcdprocess.Process, mv move) (members.Member, bool) {
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	return server.SuccessorAmong(ctx, mv.survivors, mv.candidates)
}

func (m *Member) transfer(ctx context.Context, server *etcdprocess.Process, from, to members.Member, awayFrom string) {
	m.log.Info("transferring etcd leadership away from the primary's "+awayFrom, "from", from.Name, "to", to.Name)
	moving, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := server.TransferLeadershipFrom(moving, from.ID, to); err != nil && ctx.Err() == nil {
		m.log.Warn("could not move etcd's leader away from the primary's "+awayFrom+
			": a failover after the loss of that "+awayFrom+" may take longer", "error", err)
	}
}

// isSettledLeader reports whether the node leads, could be replaced, and is in no operation that a
// transfer could delay: etcd drops the writes that arrive during one. In maintenance mode the
// leadership stays where the operator puts it.
func isSettledLeader(st *ha.Status, now time.Time) bool {
	request := st.Cluster.Failover
	isRequested := request != nil && (request.ScheduledAt == nil || time.Until(*request.ScheduledAt) < transferTimeout)
	isBusy := st.Task != "" || st.Draining || st.ShuttingDown || isRequested
	return st.Leads(now) && st.StoreProblem == "" && len(st.Cluster.Members) > 1 && !isBusy && !st.Settings.Paused
}

// transferPace decides when a transfer is due. Each restarts the time of all leases, so none would
// ever expire if two parties passed the leadership back and forth.
type transferPace struct {
	wasWanted bool          // at the last check
	next      time.Time     // the earliest time of the next transfer
	pause     time.Duration // before next; 0 once the leadership has stayed away for that long
}

// isDue is called at each check. A transfer has to be wanted twice in a row, which leaves a new
// leader and its standbys time for their writes.
func (p *transferPace) isDue(now time.Time, isPrimary, isMisplaced bool) bool {
	isOver := !now.Before(p.next)
	if isOver && !isMisplaced {
		p.pause = 0
	}
	wasWanted := p.wasWanted
	p.wasWanted = isPrimary && isMisplaced
	return wasWanted && p.wasWanted && isOver
}

// recordTransfer begins a pause of two ttls, or of twice the last one if the leadership came back
// within that.
func (p *transferPace) recordTransfer(now time.Time, ttl time.Duration) {
	p.pause = max(2*ttl, min(2*p.pause, maxTransferPause))
	p.next = now.Add(p.pause)
}
