package state

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// SwitchoverCandidate returns m as the named candidate of a switchover, for a caller outside the
// leader. Its Barred repeats the leader's checks with what the store and the answer show.
func SwitchoverCandidate(c *dcs.Cluster, m *dcs.Member, a *PeerAnswer) Candidate {
	candidate := CandidateIn(c, m, a)
	candidate.isForSwitchover = c != nil
	if c != nil && c.Initialize != nil {
		candidate.SystemID = c.Initialize.SystemID
	}
	return candidate
}

// switchoverObjection returns the reasons that apply to a switchover and not to an election.
func switchoverObjection(c Candidate) string {
	m := c.Member
	leader := c.Cluster.Member(c.Cluster.LeaderName())
	sync := synchronous.KeyOf(c.Cluster.Sync)
	mustJoinSync := sync.Leader != "" && !sync.Lists(m.Name) // the leader adds it first, if it can
	switch {
	case m.Name == c.Cluster.LeaderName():
		return "is the leader"
	case m.Data.APIURL == "":
		return "has no api_url"
	case m.Data.State != dcs.StateRunning && m.Data.State != "streaming":
		return "is not running"
	case mustJoinSync && tags.Sync(m.Data.Tags).Never:
		return "is not in /sync, and is tagged as nosync"
	case mustJoinSync && leader != nil && leader.Data.Tanist == "":
		return "is not in /sync, and the leader runs Patroni"
	case c.Answer == nil:
		return ""
	case mustJoinSync && c.Answer.NotStreaming:
		return "is not in /sync, and does not stream"
	}
	return answerObjection(c, leader)
}

// answerObjection checks the member's answer against what the leader has last published.
func answerObjection(c Candidate, leader *dcs.Member) string {
	a := c.Answer
	lag := int64(c.Cluster.Status.Optime) - int64(a.Position.LSN)
	switch {
	case !a.Reachable:
		return "does not answer"
	case !a.InRecovery:
		return "is not a standby"
	case a.Position.LSN == 0:
		return "reports no position"
	case leader != nil && !SameTimeline(a.Position.Timeline, postgres.Timeline(leader.Data.Timeline)):
		return fmt.Sprintf("is on timeline %d, not on %d", a.Position.Timeline, leader.Data.Timeline)
	case lag > maximumLag(c.Cluster):
		return fmt.Sprintf("is %d bytes behind", lag)
	case len(c.MissingSlots()) > 0:
		return "lacks the logical slots " + strings.Join(c.MissingSlots(), ", ")
	}
	return ""
}

// maximumLag returns the cluster's maximum_lag_on_failover.
func maximumLag(c *dcs.Cluster) int64 {
	defaults := settings.DefaultSettings()
	if c.Config != nil {
		if s, err := settings.Merge(defaults, c.Config.Raw); err == nil {
			return s.MaximumLagOnFailover
		}
	}
	return defaults.MaximumLagOnFailover
}
