package rules

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A member whose server starts has no position, and one that was restarted may report less than it
// has. Neither is a vote, and an election waits for them for a while (safety 3.2).

// promotionEnd is where our WAL ends, for the check of history files before a promotion; zero:
// unknown. With a lower bound, that check would remove the history of a timeline that is yet to be
// replayed.
func promotionEnd(v *state.View) postgres.LSN {
	s := v.Local.Obs.SQL
	if s == nil || s.LowerBound && s.Received == 0 {
		return 0
	}
	return s.Position().LSN
}

// catchesUp reports whether the member's server may be working towards an exact position.
func catchesUp(a *state.PeerAnswer) bool {
	return !a.NoData && (a.State == dcs.StateStarting || a.State == dcs.StateRestarting || a.LowerBound || a.Unverified)
}

// mayLack reports whether there is reason to think that others have WAL which this node lacks. A
// leader in failsafe mode writes without publishing its position.
func mayLack(v *state.View) bool {
	all := v.Store.Cluster.Failsafe
	_, listed := all[v.Self.Name]
	return lag(v) > 0 || len(all) > 0 && !listed
}

// undecidedEnd is until when an election waits for the exact position of a member; zero: not at
// all.
func undecidedEnd(now time.Time, v *state.View, name string) time.Time {
	p := v.Peers[name]
	a, since, last := &p.Answer, p.Undecided, v.Vacancy.LastName
	if since.Before(v.Vacancy.Since) || a.GaveUp != "" && a.State == dcs.StateStopped {
		since = v.Vacancy.Since
	}
	works := catchesUp(a)
	switch {
	case a.NoData, a.State == dcs.StateCreating, a.State == dcs.StateStartFailed:
		return time.Time{}
	case a.State == dcs.StateCrashed && name == last: // a crashed standby is about to be started
		return time.Time{}
	case name == last && a.GaveUp != "" && !mayLack(v): // it has made way for others
		return time.Time{}
	case works && mayLack(v) && (last == "" || last == name) && !strings.Contains(a.GaveUp, state.StartTooSlow):
		return since.Add(max(v.LongestTTL(now), v.Settings.PrimaryStartTimeout))
	case works || mayLack(v):
		return since.Add(v.LongestTTL(now))
	}
	return since.Add(state.StoppedServerGrace)
}

// hearUndecided weighs a member without an exact position. One that may not lead is not waited for,
// but it is asked again as well: its vote may be needed.
func hearUndecided(v *state.View, r *race, now time.Time, m *dcs.Member, barred bool) {
	p, end := v.Peers[m.Name], undecidedEnd(now, v, m.Name)
	if !v.Before(now, end) {
		return
	}
	if p.Asking == 0 && !v.Before(now, p.At.Add(state.UndecidedPollInterval)) {
		r.silent = append(r.silent, state.PollPeer{Member: *m})
	}
	if !barred && end.After(r.undecidedEnd) {
		r.undecided, r.undecidedEnd = m.Name, end
	}
}
