package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// A standby behind a broken link is shown as streaming until wal_sender_timeout, and commits wait
// for it. The leader notices that its flush position has stalled, and stops choosing it. Only the
// choice changes: package synchronous takes the same steps as for a standby that is gone.

const (
	// StallTimeout is how long the flush position of a standby may stay unchanged behind our WAL.
	StallTimeout = 2 * time.Second
	// StallProbation is how long a replaced standby must keep advancing before it is chosen again.
	StallProbation = 15 * time.Second
)

// StandbyProgress is how the flush position of a member's standby moves, as its primary sees it.
type StandbyProgress struct {
	Flush  postgres.LSN `json:",omitempty"` // 0: it does not stream
	Since  time.Time    `json:",omitzero"`  // since when it lags at Flush; zero if it has all WAL
	Lacks  postgres.LSN `json:",omitempty"` // the end of our WAL at that time
	Waited bool         `json:",omitempty"` // commits have waited since then
	// Stalled is when it last stalled, after it has held up commits; zero if it is not on
	// probation.
	Stalled time.Time `json:",omitzero"`

	Internal ReplayProgress `json:",omitzero"` // not API
}

// IsStalled reports whether the standby had stood still for too long at the time of an observation.
func IsStalled(p StandbyProgress, at time.Time) bool {
	return !p.Since.IsZero() && at.Sub(p.Since) >= StallTimeout
}

// isFailing reports whether the standby does not deliver what commits have waited for.
func (p StandbyProgress) isFailing(at time.Time) bool {
	return IsStalled(p, at) || p.Internal.Needed && p.Internal.isLate(at)
}

// afterObservation is the progress after an observation that shows the standby's sender as s.
func (p StandbyProgress) afterObservation(at time.Time, s postgres.Sender, sql *postgres.SQLFacts) StandbyProgress {
	flush, replay := s.Flush, p.Internal.afterObservation(at, s)
	switch {
	case flush == 0 || flush >= sql.Flush:
		p = StandbyProgress{Flush: flush, Stalled: p.Stalled}
	case flush != p.Flush || p.Since.IsZero():
		p = StandbyProgress{Flush: flush, Since: at, Lacks: sql.Flush, Waited: sql.CommitsWait, Stalled: p.Stalled}
	default:
		p.Waited = p.Waited || sql.CommitsWait
	}
	p.Internal = replay
	switch {
	case p.Stalled.IsZero():
		p.Internal.Needed = false
	case p.isFailing(at):
		p.Stalled = at
	case at.Sub(p.Stalled) >= StallProbation:
		p.Stalled = time.Time{}
	}
	return p
}

// HoldsUpCommits reports whether the standbys that are ahead of this one are too few to
// acknowledge.
func (v *View) HoldsUpCommits(s postgres.Sender) bool {
	names, _ := postgres.ParseSyncNames(v.Local.Obs.SQL.SynchronousStandbyNames) // the server has taken it
	ahead := 0
	for _, other := range v.Local.Obs.SQL.Senders {
		if IsSynchronousSender(other) && other.Flush > s.Flush {
			ahead++
		}
	}
	return ahead < names.Num
}

// IsSynchronousSender reports whether the server counts a sender for synchronous commits.
func IsSynchronousSender(s postgres.Sender) bool { return s.SyncPriority > 0 && s.State == "streaming" }

// IsOvertaken reports whether an eligible standby has the WAL that this one lacks, and still moves.
// If all are cut off, the list stays: those in /sync are the only ones that could take over.
func (v *View) IsOvertaken(p StandbyProgress) bool {
	active := v.SyncTarget(v.Local.Obs.SQL).Active
	for name, other := range v.Standbys {
		eligible := active.Has(name) || !other.Stalled.IsZero() // one on probation is better than none
		if eligible && other.Flush >= p.Lacks && (other.Since.IsZero() || other.Since.Equal(v.Local.Sent)) {
			return true
		}
	}
	return false
}

// chooseUnstalledStandbys is synchronous.Choose without the stalled standbys. A listed one stays
// until it has held up commits. One on probation is chosen only if there is no other.
func chooseUnstalledStandbys(
	v *View, members []synchronous.Member, p synchronous.Policy,
) (chosen, active synchronous.Names) {
	senders := v.MemberSenders()
	settled := slices.Clone(members)
	for i := range members {
		m, progress := &members[i], v.Standbys[members[i].Name]
		listed := slices.ContainsFunc(senders, func(s postgres.Sender) bool {
			return s.Application == m.Name && IsSynchronousSender(s)
		})
		onProbation := !progress.Stalled.IsZero()
		m.Never = m.Never || IsStalled(progress, v.Local.Sent) && (onProbation || !listed)
		settled[i].Never = m.Never || onProbation
	}
	if chosen, active = synchronous.Choose(settled, senders, p); len(chosen) > 0 {
		return chosen, active
	}
	return synchronous.Choose(members, senders, p)
}

// missingStandbys is how many more working standbys synchronous_standby_names asks for.
func missingStandbys(v *View) int {
	names, _ := postgres.ParseSyncNames(v.Local.Obs.SQL.SynchronousStandbyNames) // the server has taken it
	if names.Num == 0 {
		return 0
	}
	for _, s := range v.MemberSenders() {
		if confirmsCommits(s) && !IsStalled(v.Standbys[s.Application], v.Local.Sent) {
			names.Num--
		}
	}
	return names.Num
}

// confirmsCommits is false for a potential standby, which counts only when another one has left.
func confirmsCommits(s postgres.Sender) bool {
	return IsSynchronousSender(s) && s.SyncState != "potential"
}

// HungSender returns a WAL sender that commits wait for, although its standby has left
// synchronous_standby_names. Each sender reads that list by itself, so this one must be hanging.
func (v *View) HungSender() (s postgres.Sender, isFound bool) {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return s, false
	}
	names, _ := postgres.ParseSyncNames(sql.SynchronousStandbyNames) // the server has taken it
	for i, s := range v.MemberSenders() {
		if s.SyncState == "sync" && IsStalled(v.Standbys[s.Application], v.Local.Sent) &&
			!synchronous.InForce(TruncatedSyncNames(names), sql.Senders[i:i+1], 0) {
			return s, true
		}
	}
	return s, false
}
