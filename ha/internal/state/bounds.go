package state

import "time"

const (
	// steadyTime is how long the position of a member must stand still before it counts, if the
	// member does not say whether it is exact.
	steadyTime = time.Second
	// undecidedPause is the time between two polls of a member without an exact position.
	UndecidedPollInterval = 5 * RetryInterval
	// stoppedPatience is how long a server that is down or silent is given to begin its start.
	StoppedServerGrace = 2 * time.Second
)

// record notes an answer, and what it proves.
func (p *PeerView) record(now time.Time, e *PeerAnswered) {
	a := &e.Answer
	p.Seen = time.Time{}
	if seen := now.Add(-a.Age); seen.Before(e.Sent) {
		p.Seen = seen
	}
	if p.Steady.IsZero() || a.Position != p.Answer.Position || now.Sub(p.At) > UnreachableAnswerMaxAge {
		p.Steady = now
	}
	p.Asking, p.At, p.AskedAt, p.Answer = 0, now, e.Sent, *a
	switch {
	case !a.Reachable || HasExactPositionSince(p, e.Sent):
		p.Undecided = time.Time{}
	case p.Undecided.IsZero():
		p.Undecided = now
	}
}

// HasExactPositionSince reports whether the last answer tells where the member's WAL ended at t or later.
func HasExactPositionSince(p *PeerView, t time.Time) bool {
	a, seen := &p.Answer, p.AskedAt
	if !p.Seen.IsZero() {
		seen = p.Seen
	}
	steady := seen.Sub(p.Steady) >= steadyTime
	return a.Reachable && a.Position.LSN != 0 && !a.LowerBound && (!a.Unverified || steady) && !seen.Before(t)
}
