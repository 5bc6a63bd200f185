package statuspage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// Verdict says whether the cluster would survive the loss of its leader now, and what to do if not.
type Verdict struct {
	Level    Level  `json:"level"`
	Headline string `json:"headline"`
	Detail   string `json:"detail"`
	Remedy   string `json:"remedy,omitempty"`
	// Reasons say why members cannot take over.
	Reasons []string `json:"reasons,omitempty"`
}

func verdict(level Level, headline, detail, remedy string) Verdict {
	return Verdict{Level: level, Headline: headline, Detail: detail, Remedy: remedy}
}

// namesShown bounds the members that a verdict names. The list of members has all.
const namesShown = 3

// verdictOf puts what is wrong now before what would go wrong in a failover. findings are sorted.
func verdictOf(s Snapshot, members []Member, findings []finding.Finding) Verdict {
	if v, ok := currentTrouble(s, members); ok {
		return v
	}
	leader := s.Cluster.LeaderName()
	if overview.ModeOf(s.Cluster.Config).Paused {
		return verdict(
			Critical, "There would be no failover",
			"The cluster is in maintenance mode. If "+leader+" is lost, nobody is elected",
			"Run tanistctl resume when the maintenance is done",
		)
	}
	if f, found := firstOfKind(findings, finding.StoreAtRisk); found {
		return verdict(Critical, "A failover would fail", f.Message, f.Remedy)
	}
	successors := successorsIn(members)
	if len(successors) == 0 {
		return withoutSuccessor(leader, members, findings)
	}
	return withSuccessors(s, successors, members, findings)
}

func withSuccessors(s Snapshot, successors, members []Member, findings []finding.Finding) Verdict {
	leader := s.Cluster.LeaderName()
	outlook := fmt.Sprintf("%s can take over from %s. %s", listNames(successors, "or"), leader, whatIsLost(s))
	troubled := slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		return m.Level != Warning && m.Level != Critical
	})
	switch {
	case !slices.ContainsFunc(successors, func(m Member) bool { return m.Link != Broken }):
		return verdict(
			Critical, "A failover is at risk",
			"No standby that could take over receives WAL. With each commit, they fall further behind "+leader,
			"Read the reason of "+listNames(successors, "and")+" in the list of members",
		)
	case len(findings) > 0 && findings[0].Severity == finding.Critical:
		f := findings[0]
		return verdict(Critical, "A standby can take over, but there is a critical problem", describe(f), f.Remedy)
	case len(findings) > 0 && findings[0].Severity != finding.Info:
		return verdict(Warning, "Ready for a failover, with warnings", outlook, "")
	case len(troubled) > 0:
		return verdict(
			Warning, "Ready for a failover, with warnings", outlook,
			"Read the reason of "+listNames(troubled, "and")+" in the list of members",
		)
	}
	return verdict(OK, "Ready for a failover", outlook, "")
}

// currentTrouble is the verdict on a cluster that has no store, or no working leader.
func currentTrouble(s Snapshot, members []Member) (v Verdict, found bool) {
	leader, mode := s.Cluster.LeaderName(), overview.ModeOf(s.Cluster.Config)
	switch answer := s.Answers[leader]; {
	case s.StoreProblem != "":
		return verdict(
			Critical, s.Self.Name+" cannot read the store",
			"Nobody is elected without the store. The error is: "+s.StoreProblem,
			"Open /ui of another member. If it says the same, repair the store; if not, this member's connection to it",
		), true
	case leader == "":
		v.Headline, v.Detail = "No member leads", "The leader key is free"
	case keyOf(s.Cluster, leader) == nil:
		v.Headline, v.Detail = "The leader is gone", "The leader key of "+leader+" has not expired yet"
	case !answer.Reachable:
		v.Headline, v.Detail = "The leader does not answer", leader+": "+answer.Account()
	case answer.Position.LSN == 0, !answer.Writable && !mode.StandbyCluster:
		v.Headline = "The leader's server is not ready"
		v.Detail = leader + ": " + cmp.Or(answer.Says, answer.Problem, "its server is "+string(answer.State))
	default:
		return v, false
	}
	v.Level = Critical
	switch successors := successorsIn(members); {
	case mode.Paused:
		v.Detail += ". Nobody is elected in maintenance mode"
		v.Remedy = "If the leader stays away, run tanistctl failover --candidate NAME, or tanistctl resume"
	case len(successors) == 0:
		v.Detail += ". No member can take over"
		v.Remedy = "Bring the leader back. tanistctl failover --candidate NAME forces another, and may lose commits"
	default:
		v.Detail += ". " + listNames(successors, "or") + " can take over"
		v.Remedy = fmt.Sprintf("Wait: the key of a lost leader expires within %v. "+
			"If this lasts longer, read the reason of each member below", s.Self.Settings.TTL)
	}
	return v, true
}

func successorsIn(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.Successor })
}

// withoutSuccessor names the members that came closest first, and the remedy of their findings.
func withoutSuccessor(leader string, members []Member, findings []finding.Finding) Verdict {
	v := Verdict{Level: Critical, Headline: "A failover would fail"}
	others := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Name == leader })
	if len(others) == 0 {
		v.Detail, v.Remedy = leader+" is the only member", "Add a standby"
		return v
	}
	slices.SortStableFunc(others, func(a, b Member) int { return cmp.Compare(distance(a), distance(b)) })
	v.Detail = "No member can take over from " + leader
	for _, m := range others[:min(len(others), namesShown)] {
		v.Reasons = append(v.Reasons, m.Name+" "+cmp.Or(m.Barred, "is gone"))
		i := slices.IndexFunc(findings, func(f finding.Finding) bool {
			return f.Member == m.Name && f.Severity != finding.Info && f.Remedy != ""
		})
		if i >= 0 && v.Remedy == "" {
			v.Remedy = "for " + m.Name + ", " + findings[i].Remedy
		}
	}
	if more := len(others) - namesShown; more > 0 {
		v.Reasons = append(v.Reasons, fmt.Sprintf("and %d more", more))
	}
	v.Remedy = cmp.Or(v.Remedy, "Remove the obstacle of one standby, or add one. tanistctl doctor checks each in depth")
	return v
}

// distance ranks a member that cannot take over. In synchronous mode only the synchronous standbys
// count, and a healthy member is barred on purpose.
func distance(m Member) int {
	switch {
	case m.Role == "sync_standby", m.Role == "quorum_standby":
		return 0
	case m.Role == roleGone:
		return 2
	case m.Level != OK:
		return 1
	}
	return 3
}

func whatIsLost(s Snapshot) string {
	if synchronous.KeyOf(s.Cluster.Sync).Leader != "" {
		return "Every commit that waited for the synchronous standbys is kept"
	}
	return "Replication is asynchronous, so the latest commits may be lost"
}

// describe names the member of a finding, unless its message does.
func describe(f finding.Finding) string {
	if strings.Contains(f.Message, f.Member) {
		return f.Message
	}
	return f.Member + ": " + f.Message
}

// listNames returns "a, b or c", or "a, b or 5 others".
func listNames(members []Member, conjunction string) string {
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	if len(names) > namesShown {
		names = append(names[:namesShown-1], fmt.Sprintf("%d others", len(names)-namesShown+1))
	}
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
}
