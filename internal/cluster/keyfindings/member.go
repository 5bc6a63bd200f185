package keyfindings

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
)

// EarlyCommitsPrefix begins each sentence about commits that do not wait for the synchronous
// standbys.
const EarlyCommitsPrefix = "acknowledged before a synchronous standby has them: commits of "

// CopyFailedPrefix is all that tells a failure from progress in the field tanist_copy.
const CopyFailedPrefix = "failed: "

// Cause is a finding for which a member key has a field of its own, with the text of that field.
type Cause struct {
	Kind finding.Kind
	Text string
}

// Finding describes the cause as a problem of the named member.
func (c Cause) Finding(name string) finding.Finding {
	return finding.New(c.Kind, name, strings.Replace(catalog.Of(c.Kind).Message, "NAME", name, 1)+c.Text)
}

// AddTo writes the text to its field. [OfMember] reads it back.
func (c Cause) AddTo(m *dcs.MemberData) {
	switch c.Kind {
	case finding.NotFollowing:
		m.TanistOutdated = c.Text
	case finding.LockedOut:
		m.TanistLockedOut = c.Text
	case finding.CopyFailed, finding.CopyRunning:
		m.TanistCopy = c.Text
	case finding.WALNotArchived:
		m.TanistUnarchived = c.Text
	}
}

// Causes are those of one member.
type Causes []Cause

// Add adds a cause unless its text is empty.
func (all *Causes) Add(kind finding.Kind, text string) {
	if text != "" {
		*all = append(*all, Cause{kind, text})
	}
}

// AddIf adds a cause that has no text.
func (all *Causes) AddIf(kind finding.Kind, holds bool) {
	if holds {
		*all = append(*all, Cause{Kind: kind})
	}
}

// Findings describes each cause.
func (all Causes) Findings(name string) (found []finding.Finding) {
	for _, c := range all {
		found = append(found, c.Finding(name))
	}
	return found
}

// OfMember decodes the findings for which a member key has a field of their own.
func OfMember(name string, m *dcs.MemberData) []finding.Finding {
	var all Causes
	all.AddIf(finding.WatchdogFailed, m.TanistWatchdog == dcs.WatchdogFailed)
	all.Add(finding.NotFollowing, m.TanistOutdated)
	all.AddIf(finding.ReplayPaused, m.TanistPaused && m.TanistOutdated == "")
	all.Add(finding.LockedOut, m.TanistLockedOut)
	if strings.HasPrefix(m.TanistCopy, CopyFailedPrefix) {
		all.Add(finding.CopyFailed, m.TanistCopy)
	} else {
		all.Add(finding.CopyRunning, m.TanistCopy)
	}
	all.Add(finding.WALNotArchived, m.TanistUnarchived)
	all.AddIf(finding.Unfenced, m.TanistUnfenced)
	all.AddIf(finding.RestartPending, m.PendingRestart && m.Tanist != "")
	return all.Findings(name)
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
func OfSettings(name string, s *nodeapi.Settings) (all []finding.Finding) {
	for _, notice := range s.Notices {
		switch s.NoticeKinds[notice] {
		case nodeapi.NoticeHarmless:
		case nodeapi.NoticeOverride:
			f := finding.New(finding.ConfigOverridden, name, notice)
			f.Settings = strings.Join(s.Overridden, " ")
			all = append(all, f)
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
