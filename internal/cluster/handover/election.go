package handover

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

// MaxObservationAge is the age above which an answer does not describe its server any more. Each
// poll asks for a new observation, and gets the last one if the server hangs.
const MaxObservationAge = 10 * time.Second

// Objections says for each member but the leader why it would not be elected if the leader were
// lost now, as a phrase that follows its name. The text is empty if it could be. answers are those
// of one poll, by member.
func Objections(c dcs.Cluster, s *ha.Settings, answers map[string]ha.PeerAnswer) map[string]string {
	others := slices.DeleteFunc(slices.Clone(c.Members), func(m dcs.Member) bool { return m.Name == c.LeaderName() })
	var votes []synchronous.Answer
	for _, m := range others {
		if a := answers[m.Name]; a.Reachable && a.Position.LSN != 0 && a.Age <= MaxObservationAge {
			votes = append(votes, synchronous.Answer{Name: m.Name})
		}
	}
	all, sync := map[string]string{}, synchronous.KeyOf(c.Sync)
	for i, m := range others {
		candidate := ha.Candidate{Member: &others[i], Answer: new(answers[m.Name]), Cluster: &c, Sync: sync}
		if c.Initialize != nil {
			candidate.SystemID = c.Initialize.SystemID
		}
		all[m.Name] = objection(candidate, s, answers[c.LeaderName()])
		if may, _ := sync.Race(m.Name, votes); all[m.Name] == "" && !may {
			all[m.Name] = "lacks the votes of the other quorum standbys"
		}
	}
	return all
}

func objection(c ha.Candidate, s *ha.Settings, leader ha.PeerAnswer) string {
	switch a := c.Answer; {
	case slices.Contains(s.PausedMembers, c.Member.Name):
		return "is in maintenance"
	case !a.Reachable:
		return "does not answer"
	case c.Sync.Leader != "" && !c.Sync.Lists(c.Member.Name):
		return "is not a synchronous standby"
	case c.Barred() != "":
		return c.Barred()
	case a.Position.LSN == 0:
		return "reports no position"
	case a.Age > MaxObservationAge:
		return "has a server that does not respond"
	case !a.InRecovery:
		return "is not a standby"
	case s.CheckTimeline && !s.StandbyCluster &&
		a.Position.Timeline != 0 && a.Position.Timeline < leader.Position.Timeline:
		return "is on an older timeline"
	case int64(c.Cluster.Status.Optime)-int64(a.Position.LSN) > s.MaximumLagOnFailover:
		return "is further behind than maximum_lag_on_failover"
	}
	return ""
}
