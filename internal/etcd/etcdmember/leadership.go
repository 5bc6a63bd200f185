package etcdmember

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
)

const (
	leadershipInterval = time.Second
	successorTimeout   = time.Second
	transferTimeout    = 5 * time.Second
	// maxTransferPause bounds the pause between two transfers of a leadership that keeps returning.
	maxTransferPause = 10 * time.Minute
)

// AvoidLeadership hands etcd's leadership to another host while node leads its cluster. A new
// leader of etcd restarts the time of all leases, so the loss of a host that leads both would delay
// the failover by an election and up to a ttl. It returns when ctx ends.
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
		server, st, now := m.currentServer(), node.Status(), node.Now()
		if server == nil || st == nil {
			continue
		}
		if pace.isDue(now, isSettledLeader(st, now), server.Leads(ctx)) && m.transfer(ctx, server, node) {
			pace.recordTransfer(now, st.Settings.TTL)
		}
	}
}

// transfer reports whether it has tried to hand the leadership over.
func (m *Member) transfer(ctx context.Context, server *etcdprocess.Process, node *ha.Node) bool {
	asking, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	successor, ok := server.Successor(asking)
	if !ok || !isSettledLeader(node.Status(), node.Now()) { // a switchover may have begun meanwhile
		return false
	}
	m.log.Info("transferring etcd leadership away from the primary's host", "to", successor.Name)
	moving, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := server.TransferLeadership(moving, successor); err != nil && ctx.Err() == nil && server.Leads(ctx) {
		m.log.Warn("this host is still the etcd leader: a failover after its loss would take longer", "error", err)
	}
	return true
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
func (p *transferPace) isDue(now time.Time, leadsCluster, leadsEtcd bool) bool {
	isOver := !now.Before(p.next)
	if isOver && !leadsEtcd {
		p.pause = 0
	}
	wasWanted := p.wasWanted
	p.wasWanted = leadsCluster && leadsEtcd
	return wasWanted && p.wasWanted && isOver
}

// recordTransfer begins a pause of two ttls, or of twice the last one if the leadership came back
// within that.
func (p *transferPace) recordTransfer(now time.Time, ttl time.Duration) {
	p.pause = max(2*ttl, min(2*p.pause, maxTransferPause))
	p.next = now.Add(p.pause)
}
