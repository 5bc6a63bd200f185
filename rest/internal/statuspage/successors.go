package statuspage

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// objections says for each member but the leader why it would not be elected if the leader were
// lost now. The text is empty if it could be.
func objections(s Snapshot) map[string]string {
	sync := synchronous.KeyOf(s.Cluster.Sync)
	var voters []synchronous.Answer
	for _, m := range s.Cluster.Members {
		if a := s.Answers[m.Name]; m.Name != s.Cluster.LeaderName() && a.Reachable && a.Position.LSN != 0 {
			voters = append(voters, synchronous.Answer{Name: m.Name})
		}
	}
	all := map[string]string{}
	for i, m := range s.Cluster.Members {
		if m.Name == s.Cluster.LeaderName() {
			continue
		}
		all[m.Name] = objection(s, &s.Cluster.Members[i], sync)
		if may, _ := sync.Race(m.Name, voters); all[m.Name] == "" && !may {
			all[m.Name] = "lacks the votes of the other quorum standbys"
		}
	}
	return all
}

func objection(s Snapshot, m *dcs.Member, sync synchronous.Key) string {
	a, settings := s.Answers[m.Name], &s.Self.Settings
	candidate := ha.Candidate{Member: m, Answer: &a, Cluster: &s.Cluster, Sync: sync}
	if s.Cluster.Initialize != nil {
		candidate.SystemID = s.Cluster.Initialize.SystemID
	}
	leader := s.Answers[s.Cluster.LeaderName()].Position
	switch {
	case slices.Contains(overview.PausedMembers(s.Cluster.Config), m.Name):
		return "is in maintenance"
	case !a.Reachable:
		return "does not answer"
	case candidate.Barred() != "":
		return candidate.Barred()
	case a.Position.LSN == 0:
		return "reports no position"
	case !a.InRecovery:
		return "is not a standby"
	case settings.CheckTimeline && a.Position.Timeline != 0 && a.Position.Timeline < leader.Timeline:
		return "is on an older timeline"
	case int64(s.Cluster.Status.Optime)-int64(a.Position.LSN) > settings.MaximumLagOnFailover:
		return "is further behind than maximum_lag_on_failover"
	}
	return ""
}
