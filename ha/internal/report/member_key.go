package report

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// AddToKey fills the fields of our member key that report problems. Releases before 0.3.0 show
// the texts instead of the findings, so a new kind needs no field.
func AddToKey(v *state.View, m *dcs.MemberData) {
	m.TanistFindings = v.Findings
	for _, c := range causes(v) {
		c.AddTo(m)
	}
	unfit := v.Unfitness()
	m.TanistUnfit, m.TanistLacksLocale = unfit, unfit.Has(takeover.LocaleMissing)
	m.TanistWatchdog, m.TanistKept = publishedWatchdogState(v, unfit), describeRetainedWAL(v)
	m.TanistAils, m.TanistLeftOut = healthSummary(v), joinTruncated(v.Local.Obs.LeftOut)
	m.TanistSlots = strings.Join(Sentences(slotWarnings(v)), "\n")
	if sql := v.Local.Obs.SQL; sql != nil && !sql.InRecovery {
		m.TanistEarly = joinTruncated(EarlyCommitters(v))
		m.TanistStandbys = joinTruncated(Sentences(standbyFindings(v)))
	}
}

// causes are the findings that other readers can also derive from the fields of our key.
func causes(v *state.View) (all keyfindings.Causes) {
	o := &v.Local.Obs
	if o.SQL != nil && o.SQL.InRecovery {
		all.Add(finding.NotFollowing, v.Local.Outdated)
		all.AddIf(finding.ReplayPaused, o.SQL.ReplayPaused && v.Local.Outdated == "")
	}
	all.Add(finding.LockedOut, o.LockedOut)
	all.Add(cloneProgress(v))
	all.Add(finding.WALNotArchived, unarchivedWALProblem(v))
	all.AddIf(finding.Unfenced, !v.Self.Fenced)
	all.AddIf(finding.RestartPending, len(o.PendingRestart) > 0)
	return all
}

// joinTruncated joins sentences for the member key, such as those about settings that our server
// rejects. Every member is notified of every change of a key, so a long list is truncated.
func joinTruncated(sentences []string) string {
	const most = 3
	if more := len(sentences) - most; more > 0 {
		return strings.Join(sentences[:most], "; ") + fmt.Sprintf("; and %d more (explain has them)", more)
	}
	return strings.Join(sentences, "; ")
}
