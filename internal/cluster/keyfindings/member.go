package keyfindings

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// EarlyCommitsPrefix begins each sentence about commits that do not wait for the synchronous
// standbys.
const EarlyCommitsPrefix = "acknowledged before a synchronous standby has them: commits of "

// OfMember lists the findings for which a member key has a field of their own.
func OfMember(name string, m *dcs.MemberData) (all []finding.Finding) {
	add := func(kind finding.Kind, message string) { all = append(all, finding.New(kind, name, message)) }
	if m.TanistWatchdog == dcs.WatchdogFailed {
		add(finding.WatchdogFailed, name+" must have a watchdog and cannot arm it: it does not lead")
	}
	switch {
	case m.TanistOutdated != "":
		add(finding.NotFollowing, name+" does not show what the leader has: "+m.TanistOutdated)
	case m.TanistPaused:
		add(finding.ReplayPaused, "somebody has paused the replay on "+name)
	}
	if m.TanistLockedOut != "" {
		add(finding.LockedOut, "the server of "+name+" rejects its agent's connections: "+m.TanistLockedOut)
	}
	switch {
	case strings.HasPrefix(m.TanistCopy, "failed: "):
		add(finding.CopyFailed, "copy of the data to "+name+": "+m.TanistCopy)
	case m.TanistCopy != "":
		add(finding.CopyRunning, "copy of the data to "+name+": "+m.TanistCopy)
	}
	if m.TanistUnarchived != "" {
		add(finding.WALNotArchived, "WAL of "+name+" was not archived: "+m.TanistUnarchived)
	}
	if m.TanistUnfenced {
		add(finding.Unfenced,
			name+" is unfenced: if its agent dies or hangs, its server stays writable after another one is promoted")
	}
	if m.PendingRestart && m.Tanist != "" {
		add(finding.RestartPending, "a restart is pending")
	}
	return all
}

// OfSummaries lists the findings in the fields that join several kinds in one text. They are for
// members of releases before 0.3.0, which publish no kinds.
func OfSummaries(name string, m *dcs.MemberData) (all []finding.Finding) {
	add := func(kind finding.Kind, prefix, text string) {
		if text != "" {
			all = append(all, finding.New(kind, name, prefix+text))
		}
	}
	add(finding.Unhealthy, UnhealthyPrefix(name), m.TanistAils)
	for line := range strings.Lines(m.TanistSlots) {
		add(finding.SlotProblem, "", line)
	}
	add(finding.StandbyNotSynchronous, "", m.TanistStandbys)
	add(finding.EarlyCommits, EarlyCommitsPrefix, m.TanistEarly)
	add(finding.ConfigNotApplied, "", m.TanistLeftOut)
	return all
}

// UnhealthyPrefix begins each sentence about a health problem of a member's server.
func UnhealthyPrefix(name string) string { return "the server of " + name + " is unhealthy: " }

// OfSettings converts the notices about the settings of a member, or of the cluster if name is
// empty. Those about harmless keys are no findings.
func OfSettings(name string, notices []string) (all []finding.Finding) {
	for _, notice := range notices {
		switch {
		case document.IsHarmless(notice):
		case strings.HasPrefix(notice, document.OverridesPrefix):
			all = append(all, finding.New(finding.ConfigOverridden, name, notice))
		default:
			all = append(all, finding.New(finding.ConfigIgnored, name, notice))
		}
	}
	return all
}

// ConfigRefused describes a dynamic configuration that cannot be used.
func ConfigRefused(name, why string) finding.Finding {
	return finding.New(finding.ConfigRefused, name,
		"the dynamic configuration cannot be used, and the last valid one stays in effect: "+why)
}
