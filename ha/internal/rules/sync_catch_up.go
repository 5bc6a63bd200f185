package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// A restart makes commits visible that were still waiting for a synchronous standby. So a crashed
// primary comes back closed to clients, and stays closed until standbys have caught up, another
// member leads, or an operator switches synchronous mode off (safety section 8).

// mayHoldUnreplicatedCommits reports whether a server that is to be started may hold commits that
// no synchronous standby has: it has crashed, or it was stopped while it was still closed after a
// crash.
func mayHoldUnreplicatedCommits(v *state.View) bool {
	c, k := v.Local.Obs.Control, v.SyncKey()
	crashed := c != nil && !v.Local.Obs.Standby && c.State != postgres.ControlShutDown || onlyRecoveredSinceCrash(v)
	// A voter counts too: it may have been promoted and have crashed at once.
	eligible := k.Copies() > 0 && (k.Leader == v.Self.Name || k.Voters.Has(v.Self.Name))
	return v.Settings.Sync.On() && (crashed && eligible || v.AwaitsCatchUp())
}

// onlyRecoveredSinceCrash reports whether a crashed primary has not run since the crash, except for
// the recovery that prepares a rewind.
func onlyRecoveredSinceCrash(v *state.View) bool {
	recovered := v.LastResult(postgres.TaskRecover)
	since := func(kind postgres.TaskKind) bool {
		l := v.LastResult(kind)
		return l != nil && l.At.After(recovered.At) && l.Fault == nil
	}
	return recovered != nil && v.Local.LastAlive.Before(recovered.At) &&
		!since(postgres.TaskRewind) && !since(postgres.TaskClone)
}

// syncStandbysCaughtUp reports whether as many standbys as /sync promises, and at least one, have
// all WAL that the server had when it was started.
func syncStandbysCaughtUp(now time.Time, v *state.View) bool {
	sql := v.Local.Obs.SQL
	if sql == nil {
		return false
	}
	s := syncState(v, sql)
	confirmed := s.Confirmed
	for _, name := range s.Key.Voters {
		if reportsHeldCommits(now, v, name, sql.Timeline) {
			confirmed = confirmed.With(name)
		}
	}
	return s.InForce && len(confirmed.Both(s.Key.Voters)) >= max(s.Key.Copies(), 1)
}

// reportsHeldCommits reports whether a member has lately answered that it has all commits of our
// closed server. It may be unable to stream, as with a full disk or a delayed replay.
func reportsHeldCommits(now time.Time, v *state.View, name string, current postgres.Timeline) bool {
	p, end := v.Peers[name], v.Local.Internal.HeldEnd
	has := p.Answer.Position
	return end.LSN != 0 && state.HasExactPositionSince(&p, now.Add(-maxReplyAge)) &&
		has.LSN >= end.LSN && (has.Timeline == end.Timeline || has.Timeline == current)
}

// heldVoterPolls asks the voters for their positions while the server stays closed. One that can
// stream has confirmed its WAL before that.
func heldVoterPolls(now time.Time, v *state.View) (polls []state.Action) {
	if v.Local.Internal.HeldEnd.LSN == 0 || v.Before(now, v.Local.Held.Add(time.Second)) {
		return nil
	}
	for _, name := range v.SyncKey().Voters {
		polls = append(polls, ask(now, v, v.Store.Cluster.Member(name), time.Time{}, maxReplyAge)...)
	}
	return polls
}

// syncSuccessor returns a standby that, by recent replies, would win an election without this node,
// or "".
func syncSuccessor(now time.Time, v *state.View) string {
	candidates, switchover := handoverCandidates(v, ""), &dcs.Failover{Leader: v.Self.Name}
	for _, m := range candidates {
		if whyCannotTakeOver(now, v, switchover, &m) != "" {
			continue
		}
		var votes []synchronous.Answer
		for _, voter := range candidates {
			if a := v.Peers[voter.Name].Answer; a.Reachable && a.Position.LSN != 0 && !a.LowerBound {
				ahead := comparePositions(a.Position, v.Peers[m.Name].Answer.Position) > 0
				votes = append(votes, synchronous.Answer{Name: voter.Name, Ahead: ahead})
			}
		}
		if may, _ := v.SyncKey().Race(m.Name, votes); may && v.SyncKey().Voters.Has(m.Name) {
			return m.Name
		}
	}
	return ""
}
