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
}

// namesShown bounds the members that a verdict names. The list of members has all.
const namesShown = 3

// verdictOf puts what is wrong now before what would go wrong in a failover. findings are sorted.
func verdictOf(s Snapshot, members []Member, findings []finding.Finding) Verdict {
	if v, ok := currentTrouble(s); ok {
		return v
	}
	leader := s.Cluster.LeaderName()
	if overview.ModeOf(s.Cluster.Config).Paused {
		return Verdict{
			Critical, "There would be no failover",
			"The cluster is in maintenance mode. If " + leader + " is lost, nobody is elected",
			"Run tanistctl resume when the maintenance is done",
		}
	}
	successors := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.Successor })
	if len(successors) == 0 {
		return withoutSuccessor(leader, members)
	}
	outlook := fmt.Sprintf("If %s is lost, %s can take over. %s",
		leader, listNames(successors, "or"), whatIsLost(s))
	troubled := slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		return m.Level != Warning && m.Level != Critical
	})
	switch {
	case !slices.ContainsFunc(successors, func(m Member) bool { return m.Link != Broken }):
		return Verdict{
			Critical, "A failover is at risk",
			"No standby that could take over receives WAL. With each commit, they fall further behind " + leader,
			"Read the reason of " + listNames(successors, "and") + " in the list of members",
		}
	case len(findings) > 0 && findings[0].Severity == finding.Critical:
		f := findings[0]
		return Verdict{Critical, "A standby can take over, but there is a critical problem", describe(f), f.Remedy}
	case len(findings) > 0 && findings[0].Severity != finding.Info:
		return Verdict{Warning, "Ready for a failover, with warnings", outlook, ""}
	case len(troubled) > 0:
		return Verdict{
			Warning, "Ready for a failover, with warnings", outlook,
			"Read the reason of " + listNames(troubled, "and") + " in the list of members",
		}
	}
	return Verdict{OK, "Ready for a failover", outlook, ""}
}

// currentTrouble is the verdict on a cluster that has no store, or no working leader.
func currentTrouble(s Snapshot) (v Verdict, found bool) {
	leader, mode := s.Cluster.LeaderName(), overview.ModeOf(s.Cluster.Config)
	answer := s.Answers[leader]
	const wait = "If this lasts longer than the ttl, read the reason of each member below"
	switch {
	case s.StoreProblem != "":
		return Verdict{
			Critical, s.Self.Name + " cannot read the store",
			"Nobody is elected without the store. The error is: " + s.StoreProblem,
			"Open /ui of another member. If it says the same, repair the store; if not, this member's connection to it",
		}, true
	case leader == "" && mode.Paused:
		return Verdict{
			Critical, "No member leads", "The cluster is in maintenance mode, so nobody is elected",
			"Run tanistctl failover --candidate NAME, or tanistctl resume",
		}, true
	case leader == "":
		return Verdict{Critical, "No member leads", "The leader key is free, and no member has taken it yet", wait}, true
	case keyOf(s.Cluster, leader) == nil:
		return Verdict{
			Critical, "The leader is gone", "The others wait until the leader key of " + leader + " expires", wait,
		}, true
	case !answer.Reachable:
		return Verdict{Critical, "The leader does not answer", leader + ": " + answer.Account(), wait}, true
	case answer.Position.LSN == 0, !answer.Writable && !mode.StandbyCluster:
		return Verdict{
			Critical, "The leader's server is not ready",
			leader + ": " + cmp.Or(answer.Says, answer.Problem, "its server is "+string(answer.State)), wait,
		}, true
	}
	return Verdict{}, false
}

func withoutSuccessor(leader string, members []Member) Verdict {
	v := Verdict{Level: Critical, Headline: "A failover would fail"}
	var reasons []string
	for _, m := range members {
		switch {
		case m.Barred != "":
			reasons = append(reasons, m.Name+" "+m.Barred)
		case m.Role == roleGone:
			reasons = append(reasons, m.Name+" is gone")
		}
	}
	if len(reasons) == 0 {
		v.Detail, v.Remedy = leader+" is the only member", "Add a standby"
		return v
	}
	if more := len(reasons) - namesShown; more > 0 {
		reasons = append(reasons[:namesShown], fmt.Sprintf("and %d more", more))
	}
	v.Detail = "If " + leader + " is lost, no member can take over: " + strings.Join(reasons, "; ")
	v.Remedy = "Make one standby fit to lead. The findings and each member's reason are below; " +
		"tanistctl doctor checks more"
	return v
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
