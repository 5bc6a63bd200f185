package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// With remote_apply a commit waits for the replay, which a query, a pause or a delay can hold back
// while the flush position advances. Any session may set that, and PostgreSQL does not show what a
// commit waits for. So it is inferred: the commit still waits although enough standbys have flushed
// it. A standby whose replay no commit waits for is left alone.

// WaitingCommit follows one commit over the observations that show it waiting.
type WaitingCommit struct {
	ID string `json:",omitempty"`
	// End is where our WAL ended at the second of them. The first may have read the position before
	// the commit was written.
	End     postgres.LSN `json:",omitempty"`
	Flushed time.Time    `json:",omitzero"` // when enough standbys were first seen to have End
}

// ReplayProgress is how the replay of a standby follows what it has flushed.
type ReplayProgress struct {
	At    postgres.LSN `json:",omitempty"`
	Since time.Time    `json:",omitzero"`  // since when it has not reached Lacks; zero if it has
	Lacks postgres.LSN `json:",omitempty"` // its flush position at that time
	// Needed says that it is on probation because commits have waited for its replay.
	Needed bool `json:",omitempty"`
}

// afterObservation is the progress after an observation that shows the standby's sender as s.
func (p ReplayProgress) afterObservation(at time.Time, s postgres.Sender) ReplayProgress {
	switch p.At = s.Replay; {
	case s.Replay >= s.Flush:
		p.Since, p.Lacks = time.Time{}, 0
	case s.Replay >= p.Lacks:
		p.Since, p.Lacks = at, s.Flush
	}
	return p
}

// isLate reports whether the standby had left WAL unreplayed for too long at the time of an
// observation. It may still advance, as a delayed one does.
func (p ReplayProgress) isLate(at time.Time) bool {
	return !p.Since.IsZero() && at.Sub(p.Since) >= StallTimeout
}

// hasEnoughCopies reports whether the standbys that acknowledge commits have flushed the WAL up to
// end.
func hasEnoughCopies(sql *postgres.SQLFacts, end postgres.LSN) bool {
	names, _ := postgres.ParseSyncNames(sql.SynchronousStandbyNames) // the server has taken it
	copies := 0
	for _, s := range sql.Senders {
		if confirmsCommits(s) && s.Flush >= end {
			copies++
		}
	}
	return names.Num > 0 && copies >= names.Num
}

// AwaitedReplays names the synchronous standbys whose replay a commit has waited for too long.
func (v *View) AwaitedReplays() (names []string) {
	c, sql := v.Internal.Commit, v.Local.Obs.SQL
	if sql == nil || c.Flushed.IsZero() || v.Local.Sent.Sub(c.Flushed) < StallTimeout {
		return nil
	}
	for _, s := range sql.Senders {
		if IsSynchronousSender(s) && s.Replay < c.End {
			names = append(names, s.Application)
		}
	}
	slices.Sort(names)
	return names
}

// isReplayOvertaken reports whether a commit waits for the replay of this sender's standby, and
// enough eligible ones have replayed it. Otherwise the list stays: the standby still keeps each
// commit, and a replay may be late for ever.
func (v *View) isReplayOvertaken(s postgres.Sender) bool {
	end := v.Internal.Commit.End
	if len(v.AwaitedReplays()) == 0 || s.Replay >= end {
		return false
	}
	names, _ := postgres.ParseSyncNames(v.Local.Obs.SQL.SynchronousStandbyNames) // the server has taken it
	for _, name := range v.SyncTarget(v.Local.Obs.SQL).Active {
		if other := v.Standbys[name]; other.Internal.At >= end && !IsStalled(other, v.Local.Sent) {
			names.Num--
		}
	}
	return names.Num <= 0
}
