package statuspage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// Verdict says whether the database takes writes, whether it would survive the loss of its leader
// now, and what to do if not.
type Verdict struct {
	Writes   Mode   `json:"writes"` // the first sentence of the headline
	Level    Level  `json:"level"`
	Headline string `json:"headline"`
	Detail   string `json:"detail"`
	Remedy   string `json:"remedy,omitempty"`
	// Reasons are the warnings, or why members cannot take over.
	Reasons []string `json:"reasons,omitempty"`
}

func verdict(level Level, headline, detail, remedy string) Verdict {
	return Verdict{Level: level, Headline: headline, Detail: detail, Remedy: remedy}
}

// namesShown bounds the members that a verdict names. The list of members has all.
const namesShown = 3

// verdictOf puts what is wrong now before what would go wrong in a failover. findings are sorted.
func verdictOf(s Snapshot, members []Member, findings []finding.Finding) Verdict {
	if v, ok := currentTrouble(s, members, findings); ok {
		return v
	}
	leader := s.Cluster.LeaderName()
	if overview.SettingsOf(s.Cluster.Config).Paused {
		return verdict(
			Critical, "There would be no failover",
			"The cluster is in maintenance mode. If "+leader+" is lost, no standby is promoted",
			"Run tanistctl resume when the maintenance is done",
		)
	}
	if f, found := electionObstacle(findings); found {
		return verdict(Critical, "A failover would fail", f.Message, f.Remedy)
	}
	successors := successorsIn(members)
	if len(successors) == 0 {
		return withoutSuccessor(s, members, findings)
	}
	return withSuccessors(s, successors, members, findings)
}

// electionObstacle finds a problem of the store that would keep everybody from being elected.
func electionObstacle(findings []finding.Finding) (finding.Finding, bool) {
	if f, found := firstOfKind(findings, finding.StoreRefusesWrites); found {
		return f, true
	}
	return firstOfKind(findings, finding.StoreAtRisk)
}

// ofFinding is a critical verdict about f. It names the cause too, if f follows from another.
func ofFinding(headline string, f finding.Finding, findings []finding.Finding) Verdict {
	detail := strings.TrimPrefix(describe(f), keyfindings.UnhealthyPrefix(f.Member))
	v := verdict(Critical, headline, detail, f.Remedy)
	if cause := causeOf(f, findings); cause.Kind != f.Kind {
		v.Reasons = []string{describe(cause)}
	}
	return v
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
			"None of the eligible standbys is receiving WAL. With each commit, they fall further behind "+leader,
			cmp.Or(remedyFor(successors[0], findings),
				"Check the reason shown for "+listNames(successors, "and")+" in the list of members"),
		)
	case len(findings) > 0 && findings[0].Severity == finding.Critical:
		f := findings[0]
		return verdict(Critical, "A standby can take over, but there is a critical problem", describe(f), f.Remedy)
	case len(findings) > 0 && findings[0].Severity != finding.Info:
		v := verdict(Warning, "Ready for a failover, with warnings", outlook, "")
		for _, f := range findings {
			if f.Severity != finding.Info && causeOf(f, findings).Kind == f.Kind {
				v.Reasons = append(v.Reasons, describe(f))
			}
		}
		v.Reasons = firstFew(v.Reasons)
		return v
	case len(troubled) > 0:
		return verdict(
			Warning, "Ready for a failover, with warnings", outlook,
			"Check the reason shown for "+listNames(troubled, "and")+" in the list of members",
		)
	}
	return verdict(OK, "Ready for a failover", outlook, "")
}

// currentTrouble is the verdict on a cluster that has no store, or no working leader.
func currentTrouble(s Snapshot, members []Member, findings []finding.Finding) (v Verdict, found bool) {
	leader, settings := s.Cluster.LeaderName(), overview.InForce(s.Cluster)
	blocked, why, isBlocked := obstacleOf(leader, findings)
	lost, isLost := firstOfKind(s.Self.Findings, finding.StoreMajorityLost)
	switch answer := s.Answers[leader]; {
	case s.StoreProblem != "" && isLost && !anotherHasStore(s):
		return verdict(Critical, "The DCS has lost its quorum", lost.Message, lost.Remedy), true
	case s.StoreProblem != "":
		return withoutStore(s), true
	case isBlocked:
		return ofFinding(blocked.headline, why, findings), true
	case answer.Writable && awaitsStandby(s, leader) && answer.Position.LSN != 0:
		return verdict(Critical, "Commits wait for a standby",
			"No standby streams from "+leader+", and synchronous_mode_strict is on",
			"Start a standby, or repair its connection. tanistctl doctor tests authentication"), true
	case leader == "":
		v.Headline, v.Detail = "No member leads", "The leader key is free"
	case s.Cluster.Member(leader) == nil:
		v.Headline, v.Detail = "The leader is gone", "The leader key of "+leader+" has not expired yet"
	case !answer.Reachable:
		v.Headline, v.Detail = "The leader does not answer", leader+": "+answer.Account()
	case answer.Position.LSN == 0, !answer.Writable && !settings.StandbyCluster:
		v.Headline = "The leader's server is not ready"
		v.Detail = leader + ": " + cmp.Or(answer.Says, answer.Problem, "its server is "+string(answer.State))
	default:
		return v, false
	}
	v.Level = Critical
	switch successors := successorsIn(members); {
	case settings.Paused:
		v.Detail += ". No leader is elected in maintenance mode"
		v.Remedy = "If the leader does not come back, run tanistctl failover --candidate NAME, or tanistctl resume"
	case len(successors) == 0:
		v.Detail += ". No member can take over"
		v.Remedy = "Bring the leader back. tanistctl failover --candidate NAME forces a promotion, and may lose commits"
	default:
		v.Detail += ". " + listNames(successors, "or") + " can take over"
		v.Remedy = fmt.Sprintf("Wait: the leader key of a lost leader expires within %v. If this lasts longer, check "+
			"the reason shown for each member below", s.Self.Settings.TTL)
	}
	return v, true
}

func withoutStore(s Snapshot) Verdict {
	v := verdict(Critical, s.Self.Name+" cannot read the DCS", "No leader can be elected without the DCS",
		"Open /ui of another member. If it shows the same, repair the DCS. If not, repair this member's connection "+
			"to the DCS")
	v.Reasons = []string{s.StoreProblem}
	if len(s.Answers) > 1 && !anotherHasStore(s) {
		v.Detail = "None of the members that answer can reach the DCS, and no leader can be elected without it"
		v.Remedy = "Repair the DCS, or the network to it"
	}
	if s.Self.FailsafeActive(s.Self.At) {
		v.Remedy += ". Do not stop any member until then: in failsafe mode the leader needs all of them"
	}
	return v
}

// anotherHasStore reports whether the store still serves a member, so that it needs no recovery.
func anotherHasStore(s Snapshot) bool {
	for name, a := range s.Answers {
		if name != s.Self.Name && a.Reachable && !a.NoStore {
			return true
		}
	}
	return false
}

func successorsIn(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.Successor })
}

// withoutSuccessor says what keeps each standby from taking over. If /sync names standbys, only
// these count.
func withoutSuccessor(s Snapshot, members []Member, findings []finding.Finding) Verdict {
	leader, voters := s.Cluster.LeaderName(), synchronous.KeyOf(s.Cluster.Sync).Voters
	others := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Name == leader })
	if len(others) == 0 {
		return verdict(Critical, "A failover would fail", leader+" is the only member", "Add a standby")
	}
	if slices.ContainsFunc(others, func(m Member) bool { return voters.Has(m.Name) }) {
		others = slices.DeleteFunc(others, func(m Member) bool { return !voters.Has(m.Name) })
	}
	v := verdict(Critical, "A failover would fail", "No member can take over from "+leader, "")
	for _, m := range others {
		v.Reasons = append(v.Reasons, m.Name+" "+cmp.Or(m.Barred, "is gone"))
		v.Remedy = cmp.Or(v.Remedy, remedyFor(m, findings))
	}
	v.Reasons = firstFew(v.Reasons)
	v.Remedy = cmp.Or(v.Remedy, "Fix what makes one of the standbys ineligible, or add a standby. tanistctl doctor "+
		"checks each member in depth")
	return v
}

func remedyFor(m Member, findings []finding.Finding) string {
	for _, f := range findings {
		if f.Member == m.Name && f.Severity != finding.Info && f.Remedy != "" {
			return "for " + m.Name + ", " + causeOf(f, findings).Remedy
		}
	}
	if m.State == stateSilent {
		return "Check the host and the agent of " + m.Name
	}
	return ""
}

func firstFew(lines []string) []string {
	if more := len(lines) - namesShown; more > 0 {
		return append(lines[:namesShown], fmt.Sprintf("and %d more", more))
	}
	return lines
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
