package takeover

import (
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// Cause names a reason why a member is unfit. The values are stored in member keys.
type Cause string

// The causes.
const (
	WatchdogMissing   Cause = "watchdog-missing"
	WatchdogFailed    Cause = "watchdog-failed"
	GuardFailed       Cause = "guard-failed"
	PrePromoteRefused Cause = "pre-promote-refused"
	ReloadTimedOut    Cause = "reload-timed-out"
	DiskProblem       Cause = "disk"
	ReloadsIgnored    Cause = "reloads-ignored"
	PrePromoteMissing Cause = "pre-promote-missing"
	LocaleMissing     Cause = "locale-missing"
	ReplayDelayed     Cause = "replay-delayed"
	ReplayPaused      Cause = "replay-paused"

	// unreported is the cause of a member that stays out of elections, and does not say why.
	unreported Cause = "unreported"
)

// Grade says what a cause means for a promotion. A higher grade is worse. Only the last two keep a
// member out of an election: the others rank it.
type Grade int

// The grades.
const (
	Fit          Grade = iota // the cause is no obstacle to a promotion
	Degraded                  // the promotion would succeed, but a part of the data would be unusable
	FailedBefore              // a promotion has failed, and only another one could show a repair
	Defective                 // the promotion would probably fail
	Unwritable                // it stays out of an election for W, and is waited for if it has more WAL
	Ineligible                // it stays out of elections, and nobody waits for it
)

// gradeNames are stored in member keys.
var gradeNames = []string{"fit", "degraded", "failed-before", "defective", "unwritable", "ineligible"}

// causes is the one table of what each cause means. The phrases follow a member's name.
var causes = map[Cause]struct {
	grade        Grade
	cannotFollow bool
	phrase       string
}{
	WatchdogMissing:   {Ineligible, false, "must have a watchdog and cannot arm it"},
	GuardFailed:       {Ineligible, false, "has just failed to arm its guard"},
	PrePromoteRefused: {Ineligible, false, "has just had its promotion refused by pre_promote"},
	ReloadTimedOut:    {Ineligible, true, "has just failed to reload its configuration for a promotion"},
	DiskProblem:       {Unwritable, true, "cannot be promoted"},
	ReloadsIgnored:    {Defective, true, "ignores reloads because of an error in its configuration files"},
	PrePromoteMissing: {Defective, false, "cannot run its pre_promote command"},
	WatchdogFailed:    {FailedBefore, false, "failed to arm its required watchdog at the last attempt"},
	LocaleMissing:     {Degraded, false, "lacks the locale of a database"},
	ReplayDelayed:     {Fit, true, "is a delayed standby (recovery_min_apply_delay)"},
	ReplayPaused:      {Fit, true, "has paused WAL replay"},
	unreported:        {Ineligible, false, "stays out of the election (the log of its agent says why)"},
}

// Causes returns the causes that a member of this release may report.
func Causes() []Cause {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(causes)), func(c Cause) bool { return c == unreported })
}

// Unfitness lists the reasons why a member is unfit to become the primary, or to follow a new one.
// The member computes it. Readers go by the grades, so they also understand a cause of a later
// release. Tags are not in it: they are the operator's wish, and every member publishes them.
type Unfitness []dcs.UnfitReason

// With returns the list with a reason for c, unless it has one already. detail may be empty.
func (u Unfitness) With(c Cause, detail string) Unfitness {
	if u.Has(c) {
		return u
	}
	known := causes[c]
	return append(slices.Clip(u), dcs.UnfitReason{
		Cause: string(c), Grade: gradeNames[known.grade], CannotFollow: known.cannotFollow, Detail: detail,
	})
}

// WithIf is With for a cause without a detail, if it holds.
func (u Unfitness) WithIf(c Cause, holds bool) Unfitness {
	if !holds {
		return u
	}
	return u.With(c, "")
}

// Has reports whether c is one of the causes.
func (u Unfitness) Has(c Cause) bool {
	return slices.ContainsFunc(u, func(r dcs.UnfitReason) bool { return r.Cause == string(c) })
}

// Worst returns the highest grade, with the phrase for its reason.
func (u Unfitness) Worst() (Grade, string) { return u.worstUpTo(Ineligible) }

// Handicap is Worst among the reasons that only rank a member. Whether it is eligible at all is
// left to its answer to a poll, because its key may be out of date.
func (u Unfitness) Handicap() (Grade, string) { return u.worstUpTo(Defective) }

func (u Unfitness) worstUpTo(limit Grade) (worst Grade, why string) {
	for _, r := range u {
		if g := gradeOf(r); g > worst && g <= limit {
			worst, why = g, phraseOf(r)
		}
	}
	return worst, why
}

// StandsAside reports whether the member stays out of elections, so that nobody waits for it.
func (u Unfitness) StandsAside() bool {
	worst, _ := u.Worst()
	return worst == Ineligible
}

// WhyCannotFollow says why the member would not stream from a new primary. It is empty if it would.
func (u Unfitness) WhyCannotFollow() string {
	if i := slices.IndexFunc(u, func(r dcs.UnfitReason) bool { return r.CannotFollow }); i >= 0 {
		return phraseOf(u[i])
	}
	return ""
}

// gradeOf lets a grade of a later release rank a member, but never bar it.
func gradeOf(r dcs.UnfitReason) Grade {
	if i := slices.Index(gradeNames, r.Grade); i >= 0 {
		return Grade(i)
	}
	return Defective
}

func phraseOf(r dcs.UnfitReason) string {
	phrase := causes[Cause(r.Cause)].phrase
	switch {
	case phrase == "":
		phrase = "reports " + r.Cause
	case Cause(r.Cause) == DiskProblem && r.Detail == "": // a member key has no details
		phrase = "has a disk that accepts no writes"
	}
	if r.Detail != "" {
		phrase += ": " + r.Detail
	}
	return phrase
}

// UnfitnessOf returns the reasons in a member's key, which is nil if it has expired. The fields of
// releases before 0.8.0 count too. In those, a past failure of a watchdog looks like a present one.
func UnfitnessOf(m *dcs.Member) Unfitness {
	if m == nil {
		return nil
	}
	d, u := &m.Data, Unfitness(m.Data.TanistUnfit)
	isOfDisk := func(f finding.Finding) bool { return postgres.AilmentKind(f.Kind).Disk() }
	return u.WithIf(WatchdogMissing, d.TanistWatchdog == dcs.WatchdogFailed && !u.Has(WatchdogFailed)).
		WithIf(DiskProblem, slices.ContainsFunc(d.TanistFindings, isOfDisk)).
		WithIf(LocaleMissing, d.TanistLacksLocale).
		WithIf(ReplayPaused, d.TanistPaused)
}

// UnfitnessIn returns the reasons in a member's answer to a poll. The released fields decide
// whether it stays out of elections: all releases, and each implementation of ha.Peers, fill them.
func UnfitnessIn(a *nodeapi.PeerAnswer) Unfitness {
	u := slices.DeleteFunc(Unfitness(slices.Clone(a.UnfitReasons)), func(r dcs.UnfitReason) bool {
		return gradeOf(r) == Unwritable || gradeOf(r) == Ineligible && !a.WatchdogFailed
	})
	if a.Unfit != "" {
		u = u.With(DiskProblem, a.Unfit)
	}
	return u.WithIf(unreported, a.WatchdogFailed && !u.StandsAside())
}
