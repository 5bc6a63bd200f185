package ha

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// A member whose server starts has no position, and one that was restarted may report less than it
// has. Neither is a vote, and an election waits for them for a while (safety 3.2).

const (
	// steadyTime is how long the position of a member must stand still before it counts, if the
	// member does not say whether it is exact.
	steadyTime = time.Second
	// undecidedPause is the time between two polls of a member without an exact position.
	undecidedPause = 5 * retry
	// stoppedPatience is how long a server that is down or silent is given to begin its start.
	stoppedPatience = 2 * time.Second
)

// record notes an answer, and what it proves.
func (p *PeerView) record(now time.Time, e *PeerAnswered) {
	a := &e.Answer
	p.Seen = time.Time{}
	if seen := now.Add(-a.Age); seen.Before(e.Sent) {
		p.Seen = seen
	}
	if p.Steady.IsZero() || a.Position != p.Answer.Position || now.Sub(p.At) > silenceAge {
		p.Steady = now
	}
	p.Asking, p.At, p.AskedAt, p.Answer = 0, now, e.Sent, *a
	switch {
	case !a.Reachable || p.exactSince(e.Sent):
		p.Undecided = time.Time{}
	case p.Undecided.IsZero():
		p.Undecided = now
	}
}

// promotionEnd is where our WAL ends, for the check of history files before a promotion; zero: unknown.
// With a lower bound, that check would remove the history of a timeline that is yet to be replayed.
func (v *View) promotionEnd() postgres.LSN {
	s := v.Local.Obs.SQL
	if s == nil || s.LowerBound && s.Received == 0 {
		return 0
	}
	return s.Position().LSN
}

// exactSince reports whether the last answer tells where the member's WAL ended at t or later.
func (p *PeerView) exactSince(t time.Time) bool {
	a, seen := &p.Answer, p.AskedAt
	if !p.Seen.IsZero() {
		seen = p.Seen
	}
	steady := seen.Sub(p.Steady) >= steadyTime
	return a.Reachable && a.Position.LSN != 0 && !a.LowerBound && (!a.Unverified || steady) && !seen.Before(t)
}

// catchesUp reports whether the member's server may be working towards an exact position.
func (a *PeerAnswer) catchesUp() bool {
	return !a.NoData && (a.State == dcs.StateStarting || a.State == dcs.StateRestarting || a.LowerBound || a.Unverified)
}

// mayLack reports whether there is reason to think that others have WAL which this node lacks. A
// leader in failsafe mode writes without publishing its position.
func (v *View) mayLack() bool {
	all := v.Store.Cluster.Failsafe
	_, listed := all[v.Self.Name]
	return v.lag() > 0 || len(all) > 0 && !listed
}

// undecidedEnd is until when an election waits for the exact position of a member; zero: not at all.
func (v *View) undecidedEnd(now time.Time, name string) time.Time {
	p := v.Peers[name]
	a, since, last := &p.Answer, p.Undecided, v.Vacancy.LastName
	if since.Before(v.Vacancy.Since) || a.GaveUp != "" && a.State == dcs.StateStopped {
		since = v.Vacancy.Since
	}
	works := a.catchesUp()
	switch {
	case a.NoData, a.State == dcs.StateCreating, a.State == dcs.StateStartFailed:
		return time.Time{}
	case a.State == dcs.StateCrashed && name == last: // a crashed standby is about to be started
		return time.Time{}
	case name == last && a.GaveUp != "" && !v.mayLack(): // it has made way for others
		return time.Time{}
	case works && v.mayLack() && (last == "" || last == name) && !strings.Contains(a.GaveUp, startTooSlow):
		return since.Add(max(v.longestTTL(now), v.Settings.PrimaryStartTimeout))
	case works || v.mayLack():
		return since.Add(v.longestTTL(now))
	}
	return since.Add(stoppedPatience)
}

// hearUndecided weighs a member without an exact position. One that may not lead is not waited for,
// but it is asked again as well: its vote may be needed.
func (v *View) hearUndecided(r *race, now time.Time, m *dcs.Member, barred bool) {
	p, end := v.Peers[m.Name], v.undecidedEnd(now, m.Name)
	if !v.before(now, end) {
		return
	}
	if p.Asking == 0 && !v.before(now, p.At.Add(undecidedPause)) {
		r.silent = append(r.silent, PollPeer{*m})
	}
	if !barred && end.After(r.undecidedEnd) {
		r.undecided, r.undecidedEnd = m.Name, end
	}
}
