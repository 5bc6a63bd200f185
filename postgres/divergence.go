package postgres

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// Divergence says whether the local server may stream from an upstream.
type Divergence string

// The kinds of divergence.
const (
	// DivergenceNone: the local WAL is a part of the upstream's: it may follow as it is.
	DivergenceNone Divergence = "none"
	// DivergenceRewind: the local WAL contains records that the upstream's does not: pg_rewind, or
	// a new clone.
	DivergenceRewind Divergence = "rewind"
	// DivergenceClone: like Rewind, but both branches have the same timeline number, so pg_rewind
	// sees no difference: only a new clone helps.
	DivergenceClone Divergence = "clone"
	// DivergenceUnrelated: the upstream is another cluster. Nothing local may be touched.
	DivergenceUnrelated Divergence = "unrelated"
	// DivergenceUnknown: not known yet; the reason says what is missing.
	DivergenceUnknown Divergence = "unknown"
)

// Verdict is a Divergence with a human-readable reason.
type Verdict struct {
	Divergence Divergence
	Reason     string
}

// Standing is the WAL position of the local server, for Diverged.
type Standing struct {
	SystemID string
	Position Position
	// Wrote means that the server wrote the end of its WAL itself, as a primary that was shut down.
	// Position.LSN is then the start of its shutdown checkpoint record, and End that record's end
	// (0: unknown).
	Wrote bool
	End   LSN
	// History is that of Position.Timeline. Nil is "unknown" beyond timeline 1: then a branch that
	// has the number of one of the upstream's ancestors is assumed to be that ancestor.
	History History
}

// StandingOf returns the Standing of the observed server, or false and a reason if that is known
// only after it was stopped or has recovered. On a running standby only what it replayed counts:
// WAL that it received beyond a switch point is skipped when it replays the new timeline instead.
func StandingOf(o Observation) (Standing, string, bool) {
	if o.Control == nil {
		return Standing{}, "the control file cannot be read", false
	}
	s := Standing{SystemID: o.Control.SystemID}
	if f := cmp.Or(o.SQL, o.Unopened); o.Postmaster != nil && f != nil {
		if !f.InRecovery {
			return Standing{}, "it runs as a primary", false
		}
		s.Position = Position{f.Timeline, f.Replayed}
	} else {
		pos, wrote, ok := o.Control.stoppedPosition()
		if !ok {
			return Standing{}, fmt.Sprintf("the control file says %q: it has to recover first", o.Control.State), false
		}
		s.Position, s.Wrote = pos, wrote
		if wrote {
			s.End = o.Control.CheckpointEnd
		}
	}
	if s.Position.Timeline == 0 {
		return Standing{}, "its timeline is unknown", false
	}
	if s.Position.Timeline == o.Control.Timeline {
		s.History = o.History
	} else if o.Target != nil && s.Position.Timeline == o.Target.Timeline {
		s.History = o.Target.History
	}
	return s, "", true
}

// stoppedPosition returns the end of a stopped server's WAL, according to its control file.
func (c Control) stoppedPosition() (p Position, wrote, ok bool) {
	switch c.State {
	case ControlShutDownInRecovery, ControlArchiveRecovery:
		// Without a minimum recovery point nothing was replayed yet, so the WAL ends at the
		// shutdown checkpoint of a primary.
		if c.MinRecoveryEnd != 0 && c.MinRecoveryTimeline != 0 {
			return Position{c.MinRecoveryTimeline, c.MinRecoveryEnd}, false, true
		}
		return Position{c.Timeline, c.Checkpoint}, true, true
	case ControlShutDown:
		return Position{c.Timeline, c.Checkpoint}, true, true
	}
	return Position{}, false, false
}

// Diverged decides whether a server at local may stream from the upstream that reported lineage. It
// follows PostgreSQL's own rules, and is stricter where the timeline number alone is misleading:
// two servers that were promoted independently use the same number for different branches.
func Diverged(local Standing, up Lineage) Verdict {
	tl := local.Position.Timeline
	switch {
	case local.SystemID != up.SystemID:
		return verdictf(DivergenceUnrelated, "system identifier is %s here and %s on the upstream",
			local.SystemID, up.SystemID)
	case up.InRecovery:
		return verdictf(DivergenceUnknown, "the upstream is still in recovery on timeline %d", up.Timeline)
	case tl == 0 || up.Timeline == 0:
		return verdictf(DivergenceUnknown, "timeline is %d here and %d on the upstream (0 means unknown)",
			tl, up.Timeline)
	case tl > up.Timeline:
		return verdictf(DivergenceRewind, "timeline %d here is newer than %d on the upstream", tl, up.Timeline)
	case up.Timeline > 1 && len(up.History) == 0:
		return verdictf(DivergenceUnknown, "the history of the upstream's timeline %d is missing", up.Timeline)
	case tl == up.Timeline:
		return compareSameTimeline(local, up)
	}
	return compareOlderTimeline(local, up)
}

// compareSameTimeline compares two servers whose timelines have the same number.
func compareSameTimeline(local Standing, up Lineage) Verdict {
	tl := local.Position.Timeline
	if point, ok := historyFork(local, up.History); ok {
		return verdictf(DivergenceClone, "both timelines have the number %d, but they diverged at %s", tl, point)
	}
	if end := max(local.Position.LSN, local.End); local.Wrote && up.LSN != 0 && end > up.LSN {
		return verdictf(DivergenceClone, "it wrote timeline %d up to %s, the upstream has it up to %s only",
			tl, end, up.LSN)
	}
	// This runs at every event, so it avoids Sprintf.
	return Verdict{Divergence: DivergenceNone, Reason: "both are on timeline " + strconv.Itoa(int(tl))}
}

// compareOlderTimeline handles a server whose timeline should be an ancestor of the upstream's.
func compareOlderTimeline(local Standing, up Lineage) Verdict {
	tl, lsn := local.Position.Timeline, local.Position.LSN
	point, passed := up.History.SwitchPoint(tl)
	if !passed {
		return verdictf(DivergenceRewind, "timeline %d here is not an ancestor of the upstream's timeline %d",
			tl, up.Timeline)
	}
	if fork, ok := historyFork(local, up.History); ok {
		return verdictf(DivergenceRewind, "timeline %d here and the upstream's timeline %d diverged at %s",
			tl, tl, fork)
	}
	left := fmt.Sprintf("the upstream left timeline %d at %s", tl, point)
	switch {
	case !local.Wrote && lsn > point:
		return verdictf(DivergenceRewind, "%s, it replayed up to %s", left, lsn)
	case !local.Wrote:
		return verdictf(DivergenceNone, "%s, it replayed up to %s", left, lsn)
	case lsn >= point:
		return verdictf(DivergenceRewind, "%s, its shutdown checkpoint is at %s", left, lsn)
	case local.End == 0:
		return verdictf(DivergenceRewind, "%s, and the end of its shutdown checkpoint at %s is unknown", left, lsn)
	case local.End != point:
		return verdictf(DivergenceRewind, "%s, its shutdown checkpoint ends at %s", left, local.End)
	}
	return verdictf(DivergenceNone, "%s, exactly where its shutdown checkpoint ends", left)
}

// historyFork finds the first switch before local's timeline in which the two histories differ, and
// returns the earlier of its two positions. It returns false if the local history is unknown.
func historyFork(local Standing, up History) (LSN, bool) {
	before := up // the upstream's history up to local's timeline; timelines ascend
	if i := slices.IndexFunc(up, func(s Switch) bool { return s.Parent >= local.Position.Timeline }); i >= 0 {
		before = up[:i]
	}
	if len(local.History) == 0 {
		return 0, false
	}
	for i := range max(len(local.History), len(before)) {
		switch {
		case i >= len(before):
			return local.History[i].LSN, true
		case i >= len(local.History):
			return before[i].LSN, true
		case local.History[i].Parent != before[i].Parent || local.History[i].LSN != before[i].LSN:
			return min(local.History[i].LSN, before[i].LSN), true
		}
	}
	return 0, false
}

func verdictf(d Divergence, format string, args ...any) Verdict {
	return Verdict{d, fmt.Sprintf(format, args...)}
}
