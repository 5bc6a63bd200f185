package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// PeerView is a member's last response to our polls.
type PeerView struct {
	Asking      uint64     // the id of the poll in progress; 0 if none
	Sent        time.Time  // when the last poll began
	At          time.Time  // when Answer arrived
	AskedAt     time.Time  // when Answer was requested, or the time of its observation if that is older
	Old         bool       // Answer rests on an observation before the poll: the server does not respond
	Answer      PeerAnswer // the last response, or why there was none
	SilentSince time.Time  // when the first of the unanswered polls in a row began
	CloneFailed time.Time  // when a clone from this member last failed
	Seen        time.Time  `json:",omitzero"` // when its server was observed, if before the poll
	Steady      time.Time  `json:",omitzero"` // since when its responses have had the same position
	Undecided   time.Time  `json:",omitzero"` // since when it has responded without an exact position
	Prompted    time.Time  `json:",omitzero"` // when we last told it that its stream has stalled
	SenderEnded time.Time  `json:",omitzero"` // when we last ended a WAL sender that it had abandoned

	Internal PeerInternal `json:",omitzero"`
}

// PeerInternal is the part of [PeerView] that is not API.
type PeerInternal struct {
	Answering time.Time `json:",omitzero"` // since when it has responded to polls without a gap
	// LeastBacklog is the least WAL that it had to replay since it fell behind; 0 if it has not.
	LeastBacklog  uint64    `json:",omitempty"`
	BacklogShrank time.Time `json:",omitzero"` // when LeastBacklog last fell
	// Denied is since when, in this vacancy, each of its responses has denied that it writes.
	Denied time.Time `json:",omitzero"`
	// Reached is when the last poll began to which it responded.
	Reached time.Time `json:",omitzero"`
	// Offered is when it was last offered the WAL of our stopped server.
	Offered time.Time `json:",omitzero"`
	// DisksProbed is a time after which a test of its disks has begun and completed.
	DisksProbed time.Time `json:",omitzero"`
}

// UnreachableAnswerMaxAge is how long the result of a failed poll stays valid. Such a poll takes
// its whole timeout, and while one unreachable member is polled again the results for the others
// must not expire.
const UnreachableAnswerMaxAge = 6 * time.Second

const (
	// steadyTime is how long the position of a member must stay the same before it counts, if the
	// member does not report whether it is exact.
	steadyTime = time.Second
	// UndecidedPollInterval is the time between two polls of a member without an exact position.
	UndecidedPollInterval = 5 * RetryInterval
	// StoppedServerGrace is how long an election waits for a server that is unresponsive, or is
	// down while its agent cannot reach the DCS.
	StoppedServerGrace = 2 * time.Second
)

// recordAnswer stores a response and what it proves about the member's position.
func (p *PeerView) recordAnswer(now time.Time, e *PeerAnswered) {
	a := &e.Answer
	p.Seen = time.Time{}
	if seen := now.Add(-a.Age); seen.Before(e.Sent) {
		p.Seen = seen
	}
	hasGap := now.Sub(p.At) > UnreachableAnswerMaxAge
	if p.Steady.IsZero() || a.Position != p.Answer.Position || hasGap {
		p.Steady = now
	}
	// It may have been away while we did not poll it, and that must not use up the waits for it.
	if !p.Answer.Reachable || p.Answer.StartID != a.StartID || hasGap {
		p.Internal.Answering, p.Undecided = now, time.Time{}
	}
	if a.Reachable {
		p.Internal.Reached = e.Sent
	}
	if at := e.Sent.Add(-a.Age - a.DiskProbeAge); a.DiskProbeAge != 0 && at.After(p.Internal.DisksProbed) {
		p.Internal.DisksProbed = at
	}
	// A replay that only keeps pace, as a delayed one does, would be waited for without end.
	const step = 1 << 20
	switch backlog := takeover.Backlog(a); {
	case backlog <= takeover.MaxBacklog:
		p.Internal.LeastBacklog = 0
	case p.Internal.LeastBacklog == 0 || hasGap:
		p.Internal.LeastBacklog = backlog
	case backlog+step <= p.Internal.LeastBacklog:
		p.Internal.LeastBacklog, p.Internal.BacklogShrank = backlog, now
	}
	p.Asking, p.At, p.AskedAt, p.Answer = 0, now, e.Sent, *a
	classifyAnswer(&p.Answer)
	switch {
	case !a.Reachable || HasExactPositionSince(p, e.Sent):
		p.Undecided = time.Time{}
	case p.Undecided.IsZero():
		p.Undecided = now
	}
}

// DeniesWriting reports whether a member says that it neither writes nor is about to. A leader that
// was stopped for a hand-over starts again if no member takes over. One that mayRestart without the
// leader key must also deny the role, which a primary still reports after a crash.
func DeniesWriting(a *PeerAnswer, mayRestart bool) bool {
	isPrimary := a.Role == dcs.RolePrimary || a.Role == dcs.RolePromoted
	return a.Reachable && !a.Writable && !a.Leads && !a.Unswept && !(mayRestart && isPrimary)
}

// HasExactPositionSince reports whether the last answer tells where the member's WAL ended at t or
// later.
func HasExactPositionSince(p *PeerView, t time.Time) bool {
	a, seen := &p.Answer, p.AskedAt
	if !p.Seen.IsZero() {
		seen = p.Seen
	}
	steady := seen.Sub(p.Steady) >= steadyTime
	return a.Reachable && a.Position.LSN != 0 && !a.LowerBound && (!a.Unverified || steady) && !seen.Before(t)
}
