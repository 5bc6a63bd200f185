package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// PeerAnswer is one member's response to a poll, or the lack of one.
type PeerAnswer struct {
	Name      string
	Reachable bool   // it responded, and the response could be read
	Problem   string `json:",omitempty"` // why it is not reachable
	// Silence says what the failure shows about its agent and machine; empty if nothing is certain.
	Silence string `json:",omitempty"`
	Says    string `json:",omitempty"` // the reason that its agent gives for what it does
	// GaveUp is why it last released the leader key, or stopped its server after losing the key.
	GaveUp       string `json:",omitempty"`
	StartID      string `json:",omitempty"` // random id of its agent's run; ours if we polled ourselves
	Role         dcs.Role
	State        dcs.State
	InRecovery   bool
	NotStreaming bool `json:",omitempty"` // a standby that receives no WAL at the moment
	Writable     bool // it is running and not in recovery
	// Leads means that its agent has authority. The server may be down and about to start.
	Leads bool `json:",omitempty"`
	// Unswept means that its primary has crashed, and leftover backends may still commit.
	Unswept bool `json:",omitempty"`
	// Scope and SelfName are the cluster and the name that the agent reports; empty if it does not.
	Scope          string            `json:",omitempty"`
	SelfName       string            `json:",omitempty"`
	Position       postgres.Position // zero: it reported none
	Tags           settings.Tags
	WatchdogFailed bool `json:",omitempty"`
	// Unfit is why its server could not be promoted; empty if no obstacle is known.
	Unfit    string        `json:",omitempty"`
	SystemID string        `json:",omitempty"`
	Age      time.Duration `json:",omitempty"` // of the observation that the answer rests on
	// LogicalSlots are the usable logical slots of its server; nil if not reported.
	LogicalSlots []string `json:",omitzero"`

	// LowerBound says that the member may have more WAL than Position: it replays its own after a
	// restart.
	LowerBound bool `json:",omitempty"`
	// Unverified says that the member does not report whether Position is exact: it runs Patroni,
	// or a release before 0.3.0.
	Unverified bool `json:",omitempty"`
	// NoData says that it has no position, and will have none without a leader to copy from.
	NoData bool `json:",omitempty"`
	// Replaced says that it withholds its position: it is in /sync, and its data were replaced.
	Replaced bool `json:",omitempty"`
	// FailsafeActive says that it leads by failsafe mode, or has accepted a leader that does.
	FailsafeActive bool `json:",omitempty"`

	// Leaving says that its agent is shutting down.
	Leaving bool `json:",omitempty"`
	// NoStore says that its last request did not reach the store.
	NoStore bool `json:",omitempty"`

	// LoginAge is that of the observation that the answer rests on; 0: no login is known to work.
	LoginAge time.Duration `json:",omitempty"`

	// Received is how far a standby has received WAL; 0: unknown. Position may be further.
	Received postgres.LSN `json:",omitempty"`

	// Receivers are the application names that its server streams WAL to. They are only for
	// display: no decision depends on them, and flight records leave them out.
	Receivers []string `json:"-"`
}

// Account describes the member's response, as part of a sentence that begins with its name.
func (a *PeerAnswer) Account() string {
	switch {
	case a.Reachable && a.Says != "":
		return "its agent answers, and says: " + a.Says
	case a.Reachable:
		return "its agent answers, and says that its server is " + string(a.State)
	case a.Silence != "":
		return a.Silence
	}
	return "it does not answer: " + a.Problem
}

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
	Answering   time.Time  `json:",omitzero"` // since when it has responded to polls without a gap
	Undecided   time.Time  `json:",omitzero"` // since when it has responded without an exact position
	Prompted    time.Time  `json:",omitzero"` // when we last told it that its stream has stalled
	SenderEnded time.Time  `json:",omitzero"` // when we last ended a WAL sender that it had abandoned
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
	// StoppedServerGrace is how long a server that is down or unresponsive gets to begin its start.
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
	if !p.Answer.Reachable || p.Answer.StartID != a.StartID || hasGap {
		p.Answering = now
	}
	p.Asking, p.At, p.AskedAt, p.Answer = 0, now, e.Sent, *a
	switch {
	case !a.Reachable || HasExactPositionSince(p, e.Sent):
		p.Undecided = time.Time{}
	case p.Undecided.IsZero():
		p.Undecided = now
	}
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
