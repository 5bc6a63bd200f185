package handover

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// CommitsAfterFailover has a finding if all commits would wait after the loss of the leader,
// because a member that could be elected would have no synchronous standby. answers are those of
// one poll, by member.
func CommitsAfterFailover(c dcs.Cluster, s *ha.Settings, answers map[string]ha.PeerAnswer) []finding.Finding {
	if c.Leader == nil || s.Paused {
		return nil
	}
	left, objections := maps.Clone(answers), Objections(c, s, answers)
	delete(left, c.LeaderName())
	for _, name := range slices.Sorted(maps.Keys(objections)) {
		if why := whyCommitsWait(&c, s, left, name); why != "" && !objections[name].Stands() {
			return []finding.Finding{commitsWouldWait(Failover, name, why)}
		}
	}
	return nil
}

// CommitsAfter has a finding for each successor on which all commits would wait after a requested
// switchover or failover. The present leader counts as a standby, in a failover only if it has
// answered. The assessment must include everybody.
func (a *Assessment) CommitsAfter(action string, s *ha.Settings, successors []string) (all []finding.Finding) {
	left := map[string]ha.PeerAnswer{a.Cluster.LeaderName(): {Reachable: action == Switchover || a.leaderAnswers}}
	for _, p := range a.Prospects {
		left[p.Member.Name] = p.Answer
	}
	for _, name := range successors {
		if why := whyCommitsWait(&a.Cluster, s, left, name); why != "" {
			all = append(all, commitsWouldWait(action, name, why))
		}
	}
	return all
}

func commitsWouldWait(action, primary, why string) finding.Finding {
	return finding.Newf(finding.CommitsWouldWait, "", "after a %s to %s, all commits would wait for a synchronous "+
		"standby, because synchronous_mode_strict is on and %s", action, primary, why)
}

// whyCommitsWait says why the named member, as the primary, would lack the synchronous standby that
// strict mode demands. It is empty if it would have one, or needs none. left has the answers of the
// members that would still be there.
func whyCommitsWait(c *dcs.Cluster, s *ha.Settings, left map[string]ha.PeerAnswer, name string) string {
	primary := c.Member(name)
	if !s.Sync.On() || !s.Sync.Strict || s.StandbyCluster || primary == nil {
		return ""
	}
	var reasons []string
	for i := range c.Members {
		m := &c.Members[i]
		if _, isLeft := left[m.Name]; !isLeft || m.Name == name {
			continue
		}
		why := cmp.Or(whyNeverSynchronous(s, left, primary, m), whyNoStream(c, primary, m, new(left[m.Name])))
		if why == "" {
			return ""
		}
		reasons = append(reasons, m.Name+" "+why)
	}
	return cmp.Or(strings.Join(reasons, ", and "), "no other member would be left")
}

// whyNeverSynchronous says which setting keeps m from being a synchronous standby of primary.
func whyNeverSynchronous(s *ha.Settings, left map[string]ha.PeerAnswer, primary, m *dcs.Member) string {
	switch from := tags.ReplicateFrom(m.Data.Tags); {
	case slices.Contains(s.PausedMembers, m.Name):
		return "is in maintenance"
	case tags.Sync(m.Data.Tags).Never:
		return "is tagged as nosync"
	case tags.True(m.Data.Tags["nostream"]):
		return "is tagged as nostream"
	case from != primary.Name && from != m.Name && left[from].Reachable:
		return "would stream from " + from + " (replicatefrom)"
	case !keyfindings.IgnoresSites(primary) && !s.Sync.Permits(primary.Data.Site, m.Data.Site):
		return "is not in a site that synchronous_cross_site permits"
	}
	return ""
}

// whyNoStream says why m would not stream from primary.
func whyNoStream(c *dcs.Cluster, primary, m *dcs.Member, a *ha.PeerAnswer) string {
	switch {
	case !a.Reachable:
		return "does not answer"
	case m.Name == c.LeaderName(): // it starts as a standby with nothing to replay
		return ""
	case !a.InRecovery || a.Position.LSN == 0:
		return "is not a running standby"
	case primary.Name == c.LeaderName(): // it only has to keep its stream
		return ""
	}
	// Releases before 0.8.0 report a delay only while they have WAL to replay, and only in a poll.
	return cmp.Or(takeover.UnfitnessOf(m).WhyCannotFollow(),
		takeover.UnfitnessIn(a).WithIf(takeover.ReplayDelayed, a.ReplayHeld).WhyCannotFollow())
}
