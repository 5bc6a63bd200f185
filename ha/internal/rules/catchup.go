package rules

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// A restart makes commits visible that were still waiting for a synchronous standby. So a crashed
// primary comes back closed to clients, and stays closed until standbys have caught up, another
// member leads, or an operator switches synchronous mode off (safety section 8).

// defaultCatchUp is SyncSettings.CatchUp unless it is set.
const defaultCatchUp = 30 * time.Second

// crashedAhead reports whether a server that is to be started may hold commits that no synchronous
// standby has: it has crashed, or it was stopped while it was still closed after a crash.
func crashedAhead(v *state.View) bool {
	c, k := v.Local.Obs.Control, v.SyncKey()
	crashed := c != nil && !v.Local.Obs.Standby && c.State != postgres.ControlShutDown || onlyRecovered(v)
	// a successor may have failed at once
	eligible := k.Copies() > 0 && (k.Leader == v.Self.Name || k.Voters.Has(v.Self.Name))
	return v.Settings.Sync.On() && (crashed && eligible || v.Local.Obs.Held)
}

// onlyRecovered reports whether a crashed primary has not run since, but for the recovery that
// prepares a rewind.
func onlyRecovered(v *state.View) bool {
	recovered := v.LastResult(postgres.TaskRecover)
	since := func(kind postgres.TaskKind) bool {
		l := v.LastResult(kind)
		return l != nil && l.At.After(recovered.At) && l.Fault == nil
	}
	return recovered != nil && v.Local.LastAlive.Before(recovered.At) && !since(postgres.TaskRewind) && !since(postgres.TaskClone)
}

// caughtUp reports whether as many standbys as /sync promises, and at least one, have all WAL that
// the server had when it was started.
func caughtUp(v *state.View) bool {
	s := syncState(v)
	return s.InForce && len(s.Confirmed.Both(s.Key.Voters)) >= max(s.Key.Copies(), 1)
}

// catchUpEnd is when a closed server stops waiting for its standbys alone, and looks for one to
// hand over to.
func catchUpEnd(v *state.View) time.Time {
	return v.Local.Held.Add(cmp.Or(v.Settings.Sync.CatchUp, defaultCatchUp))
}

// catchUpProblem tells operators of a server that was still closed after that time; "": it was not.
func catchUpProblem(v *state.View) string {
	if v.Local.Held.IsZero() || v.Local.Sent.Before(catchUpEnd(v)) {
		return ""
	}
	return "it is closed to clients after a crash, and no synchronous standby has caught up (" + openHint(v) + ")"
}

func openHint(v *state.View) string {
	return "start or reinitialize a standby, or fail over to a synchronous one; to open it anyway, run: tanistctl edit-config " + v.Self.Scope +
		" -s synchronous_mode=off; clients may then read rows that are lost if this server fails"
}

// syncSuccessor is a standby that would win an election without this node, by the answers of a
// moment ago; "": there is none.
func syncSuccessor(now time.Time, v *state.View) string {
	candidates, switchover := candidates(v, ""), &dcs.Failover{Leader: v.Self.Name}
	for _, m := range candidates {
		if unfit(now, v, switchover, &m) != "" {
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
