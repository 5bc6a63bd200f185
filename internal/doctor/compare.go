package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
)

// comparisons complete the checks of a standby that may lead. Both replies have ServerFacts.
var comparisons = map[Name]func(check Check, c dcs.Cluster, standby, leader Reply) Check{
	AccessRules: compareAccessRules,
	Slots:       compareSlots,
	Archive:     compareArchive,
}

func compareAccessRules(check Check, c dcs.Cluster, standby, leader Reply) Check {
	if leader.Server.AccessRules == nil {
		return check.unknown("the leader's pg_hba.conf rules are unknown")
	}
	ours, theirs := clientRules(c, standby.Server.AccessRules), clientRules(c, leader.Server.AccessRules)
	if slices.Equal(ours, theirs) {
		return check
	}
	var differences []string
	if lacks := without(theirs, ours); len(lacks) > 0 {
		differences = append(differences, "it lacks "+quoteSome(lacks))
	}
	if adds := without(ours, theirs); len(adds) > 0 {
		differences = append(differences, "it has "+quoteSome(adds))
	}
	return check.judged("", finding.Newf(finding.AccessRulesDiffer, check.Member,
		"%s has pg_hba.conf rules that differ from those of the leader %s: %s", check.Member, leader.Member.Name,
		cmp.Or(strings.Join(differences, ", and "), "they are in another order")))
}

// clientRules leaves out the rules for replication and for a member's own address. It is common to
// write those for each member, and the logins have tested them. A repeated rule has no effect.
func clientRules(c dcs.Cluster, rules []string) (kept []string) {
	for _, rule := range rules {
		fields := strings.Fields(rule)
		isForMember := len(fields) > 3 && slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
			host, _ := serverAddress(&m)
			return host == fields[3]
		})
		if len(fields) > 1 && fields[1] != "replication" && !isForMember && !slices.Contains(kept, rule) {
			kept = append(kept, rule)
		}
	}
	return kept
}

func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) })
}

func quoteSome(rules []string) string {
	if len(rules) == 1 {
		return fmt.Sprintf("%q", rules[0])
	}
	return fmt.Sprintf("%q and %d more", rules[0], len(rules)-1)
}

func compareSlots(check Check, _ dcs.Cluster, standby, leader Reply) Check {
	lacks := without(leader.Server.KeptSlots, standby.Server.Slots)
	if len(lacks) == 0 {
		return check
	}
	f := finding.Newf(finding.SlotNotCopied, check.Member, "%s has no copy of the replication slots %s",
		check.Member, strings.Join(lacks, ", "))
	f.Remedy = "list the slot under slots, even if it is a failover slot; it then takes a while to be synchronized, " +
		"and if it does not appear, tanistctl explain says why"
	for _, own := range standby.Member.Data.TanistFindings {
		if own.Kind == finding.SlotWithoutCopy { // the standby knows the cause, and f replaces its finding
			f.Remedy = own.Remedy
			break
		}
	}
	return check.judged("", f)
}

func compareArchive(check Check, _ dcs.Cluster, standby, leader Reply) Check {
	if standby.Server.Archives || !leader.Server.Archives {
		return check
	}
	return check.judged("", archiveDiffers(leader.Member.Name, check.Member))
}

// checkCandidates finds the members that an election would accept if the leader failed now.
func checkCandidates(c dcs.Cluster, s ha.Settings, answers map[string]ha.PeerAnswer) (Check, []string) {
	able := []string{}
	var reasons []string
	objections := handover.Objections(c, &s, answers)
	for _, name := range slices.Sorted(maps.Keys(objections)) {
		if why := objections[name].Text; why != "" {
			reasons = append(reasons, name+" "+why)
		} else {
			able = append(able, name)
		}
	}
	check := Check{Name: Candidate}
	var f finding.Finding
	switch {
	case s.Paused:
		f = finding.New(finding.NoCandidate, "",
			"there would be no failover: maintenance mode is on (hint: tanistctl resume)")
	case c.Leader == nil && isFailsafeActive(answers):
		f = finding.New(finding.NoCandidate, "", "there is no leader key, but the members have accepted a leader in "+
			"failsafe mode, which may be accepting writes (hint: tanistctl explain says why it cannot use the DCS)")
	case c.Leader == nil:
		f = finding.New(finding.NoCandidate, "", "the cluster has no leader (hint: tanistctl explain says why)")
	case len(able) == 0:
		f = finding.Newf(finding.NoCandidate, "", "no member could take over: %s",
			cmp.Or(strings.Join(reasons, "; "), "the leader is the only member"))
	default:
		return check.judged(strings.Join(reasons, "; "), handover.CommitsAfterFailover(c, &s, answers)...), able
	}
	return check.judged("", f), []string{}
}

func isFailsafeActive(answers map[string]ha.PeerAnswer) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(answers)), func(a ha.PeerAnswer) bool {
		return a.Reachable && a.FailsafeActive
	})
}

func checkVersions(replies []Reply) Check {
	check := Check{Name: Versions}
	agents, servers, majors := map[string][]string{}, map[string][]string{}, map[int]bool{}
	var silent []string
	for _, r := range replies {
		m, agent := r.Member, "tanist "+r.Member.Data.Tanist
		if m.Data.Tanist == "" {
			agent = "Patroni " + m.Data.Version
		}
		agents[agent] = append(agents[agent], m.Name)
		if v := r.ServerVersion; v != 0 {
			server := fmt.Sprintf("PostgreSQL %d.%d", v/10000, v%10000)
			servers[server], majors[v/10000] = append(servers[server], m.Name), true
		} else {
			silent = append(silent, m.Name)
		}
	}
	var findings []finding.Finding
	if len(agents) > 1 {
		findings = append(findings, versionsDiffer(agents))
	}
	if len(majors) > 1 {
		findings = append(findings, withSeverity(finding.Critical, versionsDiffer(servers)))
	} else if len(servers) > 1 {
		findings = append(findings, versionsDiffer(servers))
	}
	findings = append(findings, compareCollations(replies)...)
	findings = append(findings, compareChecksums(replies)...)
	all := slices.Concat(slices.Sorted(maps.Keys(agents)), slices.Sorted(maps.Keys(servers)))
	check = check.judged(strings.Join(all, ", "), findings...)
	if len(silent) > 0 {
		check.Outcome, check.Detail = Unknown, "not reported by "+strings.Join(silent, ", ")
	}
	return check
}

// compareChecksums finds the members without data checksums, if another one has them.
func compareChecksums(replies []Reply) (findings []finding.Finding) {
	members := map[string][]string{}
	for _, r := range replies {
		if r.Server != nil {
			members[r.Server.Checksums] = append(members[r.Server.Checksums], r.Member.Name)
		}
	}
	if len(members["on"]) == 0 {
		return nil
	}
	for _, name := range members["off"] {
		findings = append(findings, finding.Newf(finding.RewindImpossible, name,
			"%s has no data checksums, so it could not be rewound from %s (hint: stop it while it is a standby, and "+
				"run pg_checksums --enable)", name, strings.Join(members["on"], ", ")))
	}
	return findings
}

func versionsDiffer(members map[string][]string) finding.Finding {
	return finding.New(finding.VersionsDiffer, "", "the members run different versions: "+listByVersion(members))
}

func listByVersion(members map[string][]string) string {
	var parts []string
	for _, version := range slices.Sorted(maps.Keys(members)) {
		parts = append(parts, version+" on "+strings.Join(members[version], ", "))
	}
	return strings.Join(parts, "; ")
}

// noticeableSkew is far more than a synchronized clock is wrong.
const noticeableSkew = 2 * time.Second

// checkClocks compares the members' wall clocks with each other, not with ours. Leases do not
// depend on them, but a scheduled switchover is dropped if it is about a loop_wait late.
func checkClocks(replies []Reply, s ha.Settings) Check {
	check := Check{Name: Clocks}
	// A member's clock is ahead of ours by something between least and most.
	least := func(r Reply) time.Duration { return r.Ended.Sub(r.received) }
	most := func(r Reply) time.Duration { return r.Began.Sub(r.sent) }
	known := slices.DeleteFunc(slices.Clone(replies), func(r Reply) bool { return r.Problem != "" })
	if len(known) == 0 {
		return check.unknown("no member has reported its time")
	}
	by := func(offset func(Reply) time.Duration) func(a, b Reply) int {
		return func(a, b Reply) int { return cmp.Compare(offset(a), offset(b)) }
	}
	ahead, behind := slices.MaxFunc(known, by(least)), slices.MinFunc(known, by(most))
	certain := least(ahead) - most(behind)
	possible := most(slices.MaxFunc(known, by(most))) - least(slices.MinFunc(known, by(least)))
	switch {
	case certain > noticeableSkew:
		f := finding.Newf(finding.ClocksDiffer, "", "the clock of %s is %s ahead of that of %s; loop_wait is %s",
			ahead.Member.Name, certain.Round(100*time.Millisecond), behind.Member.Name, s.LoopWait)
		if certain <= s.LoopWait {
			f.Severity = finding.Info
		}
		return check.judged("", f)
	case len(known) < len(replies):
		return check.unknown("not all members have reported their time")
	case possible > max(noticeableSkew, s.LoopWait):
		return check.unknown("the members answered too slowly to compare their clocks")
	}
	return check.judged(fmt.Sprintf("they differ by at most %s", possible.Round(time.Millisecond)))
}
