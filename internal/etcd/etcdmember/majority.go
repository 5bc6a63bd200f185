package etcdmember

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

const (
	majorityInterval = 10 * time.Second
	atRiskInterval   = time.Second     // so that the finding ends as soon as a member has joined
	tooFewGrace      = 2 * time.Second // a member that is replaced is missing for a moment
	majorityTimeout  = 3 * time.Second
)

// WatchMajority gives node a finding while it leads, and etcd would have no majority without this
// host. It gives it another while etcd's elections are too slow for its ttl. It returns when ctx
// ends.
func (m *Member) WatchMajority(ctx context.Context, node *ha.Node) {
	var atRiskSince time.Time
	checkedAt, silent := time.Now(), silentVoters{}
	for ticks := time.Tick(atRiskInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		grace := majorityInterval // one bad answer may be no more than a restart
		if m.hasTooFewMembers() {
			grace = tooFewGrace
		} else if atRiskSince.IsZero() && time.Since(checkedAt) < majorityInterval {
			continue
		}
		checkedAt = time.Now()
		switch found := m.CheckMajority(ctx, node); {
		case len(found) == 0:
			atRiskSince = time.Time{}
			clear(silent)
			node.SetFindings("embedetcd")
		case atRiskSince.IsZero():
			atRiskSince = time.Now()
		case time.Since(atRiskSince) >= grace:
			st := node.Status()
			unreachable := silent.judge(time.Now(), m.Voters(ctx, st.Name), st)
			node.SetFindings("embedetcd", append(found, unreachable...)...)
		}
		if st := node.Status(); st != nil {
			node.SetFindings("embedetcd-election", judgeElection(st, m.config.Election)...)
		}
	}
}

func (m *Member) hasTooFewMembers() bool {
	count := len(m.Members())
	return count == 1 || count == 2
}

// Others returns the other members with their health. There are none while this one is not running.
func (m *Member) Others(ctx context.Context) ([]members.Member, error) {
	server := m.currentServer()
	if server == nil {
		return nil, nil
	}
	return server.Others(ctx)
}

// CheckMajority asks the other members of etcd now whether they are a majority without this host.
// It has a finding only if node leads.
func (m *Member) CheckMajority(ctx context.Context, node *ha.Node) []finding.Finding {
	server, st := m.currentServer(), node.Status()
	if server == nil || st == nil || !st.Leads(node.Now()) || len(st.Cluster.Members) < 2 {
		return nil // without a standby there is no failover to lose
	}
	ctx, cancel := context.WithTimeout(ctx, majorityTimeout)
	defer cancel()
	if count := len(server.Members(ctx)); count == 1 || count == 2 {
		return noFailoverYet(st.Name)
	}
	others, err := server.Others(ctx)
	if err != nil {
		return []finding.Finding{notRunning(st.Name, err)}
	}
	return judgeMajority(st.Name, others)
}

// Voters says for each voting member of etcd whether it is healthy now. This one is listed as self.
// The result is nil if it does not run.
func (m *Member) Voters(ctx context.Context, self string) map[string]bool {
	server := m.currentServer()
	if server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, majorityTimeout)
	defer cancel()
	others, err := server.Others(ctx)
	if err != nil {
		return nil // CheckMajority reports it
	}
	voters := map[string]bool{}
	if !m.isLearner() {
		voters[self] = true
	}
	for _, o := range others {
		if !o.Learner {
			voters[o.Name] = o.Healthy
		}
	}
	return voters
}

// judgeElection finds whether the leader's authority may end during an election in etcd. That takes
// up to two election timeouts, and may begin just before a renewal.
func judgeElection(st *ha.Status, election time.Duration) []finding.Finding {
	election, ttl := cmp.Or(election, time.Second), st.Settings.TTL
	if ttl == 0 || ttl >= 5*election {
		return nil
	}
	return []finding.Finding{finding.Newf(finding.StoreElectionSlow, st.Name,
		"ttl is %s, which is less than five times embedetcd.election_timeout of %s (%s)", ttl, st.Name, election)}
}

func noFailoverYet(leader string) []finding.Finding {
	return []finding.Finding{finding.New(finding.StoreAtRisk, leader, "there is no automatic failover yet: "+
		"the embedded etcd has fewer than three members (hint: add a member, or a witness, with tanist join)")}
}

// judgeMajority finds whether the other members of etcd are a majority without that of leader.
func judgeMajority(leader string, others []members.Member) []finding.Finding {
	voters, healthy := 1, 0
	var down []string
	for _, m := range others {
		switch {
		case m.Learner:
			continue
		case m.Healthy:
			healthy++
		default:
			down = append(down, m.Name)
		}
		voters++
	}
	const message = "the embedded etcd would have no majority without the host of %s: "
	switch {
	case healthy > voters/2:
		return nil
	case len(down) == 0 && len(others) >= 2:
		return []finding.Finding{finding.Newf(finding.StoreAtRisk, leader, message+
			"a new member has no vote until it has caught up (hint: watch it with tanistctl etcd members)", leader)}
	case len(others) < 2:
		return noFailoverYet(leader)
	}
	return []finding.Finding{finding.Newf(finding.StoreAtRisk, leader,
		message+"of its %d members, these are down: %s", leader, voters, strings.Join(down, ", "))}
}
