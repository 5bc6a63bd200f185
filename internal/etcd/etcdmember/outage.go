package etcdmember

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/etcd/etcdprocess"
)

// outageInterval is short, as nothing is sent while the store answers.
const outageInterval = time.Second

// WatchOutage gives node a finding while this member of etcd does not run, and another while the
// node cannot read the store and no majority of etcd's members answers. It returns when ctx ends.
func (m *Member) WatchOutage(ctx context.Context, node *ha.Node) {
	wasLost := false
	for ticks := time.Tick(outageInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		if found := m.checkOutage(ctx, node); wasLost || len(found) > 0 {
			node.SetFindings("embedetcd-outage", found...)
			wasLost = len(found) > 0
		}
	}
}

func (m *Member) checkOutage(ctx context.Context, node *ha.Node) []finding.Finding {
	server, st := m.currentServer(), node.Status()
	switch {
	case st == nil:
		return nil
	case server == nil:
		return m.currentDowntime().judge(st.Name, st.StoreProblem != "", time.Now())
	case st.StoreProblem == "":
		return m.checkDroppedLeader(ctx, server, st)
	}
	ctx, cancel := context.WithTimeout(ctx, majorityTimeout)
	defer cancel()
	others, err := server.Others(ctx)
	if err != nil || node.Status().StoreProblem == "" {
		return nil
	}
	return judgeOutage(st.Name, m.isLearner(), others)
}

// checkDroppedLeader explains the wait after a recovery. The keys of the lost members last for
// another ttl, and show a healthy cluster meanwhile.
func (m *Member) checkDroppedLeader(ctx context.Context, s *etcdprocess.Process, st *ha.Status) []finding.Finding {
	leader := st.Cluster.LeaderName()
	m.mu.Lock()
	isDropped := leader != "" && slices.ContainsFunc(m.dropped, func(p embedetcd.Peer) bool { return p.Name == leader })
	if !isDropped {
		m.dropped = nil
	}
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, majorityTimeout)
	defer cancel()
	if !isDropped || len(s.Members(ctx)) != 1 { // the leader may be back
		return nil
	}
	return []finding.Finding{finding.Newf(finding.StoreReplaced, st.Name, "the DCS was recovered without the leader "+
		"%s, whose key has not expired yet (hint: wait for the election, which begins within ttl)", leader)}
}

// judgeOutage finds whether self and the others that answer are no majority.
func judgeOutage(self string, isLearner bool, others []members.Member) []finding.Finding {
	voters, hasRun := 1, false
	if isLearner {
		voters = 0
	}
	var silent []string
	for _, m := range others {
		if m.Healthy && !m.Learner {
			return nil // it knows a leader; a learner never forgets the last one
		}
		if hasRun = hasRun || len(m.ClientURLs) > 0; m.Learner {
			continue
		}
		if voters++; m.Version == "" {
			silent = append(silent, m.Name)
		}
	}
	if voters-len(silent) > voters/2 || !hasRun { // a new cluster still waits for its members
		return nil
	}
	missing := fmt.Sprintf("of its %d members, these do not answer", voters)
	if voters == 1 {
		missing = "its only voting member does not answer"
	}
	return []finding.Finding{finding.Newf(finding.StoreMajorityLost, self,
		"the embedded etcd has lost its majority, as far as %s can see: %s: %s",
		self, missing, strings.Join(silent, ", "))}
}
