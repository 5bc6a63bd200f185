package ha

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// Status is an immutable snapshot of a node, for REST, metrics and an embedder's own pages. Facts
// that expire are queried with a time.
type Status struct {
	Name, Scope  string
	StartID      string    // random id of this run of the agent
	At           time.Time // when it was published
	State        dcs.State
	Role         dcs.Role
	Observed     postgres.Observation
	ObservedAt   time.Time
	Cluster      dcs.Cluster // as last read
	ClusterAt    time.Time   // when that was; zero: never
	StoreSeen    time.Time   // last successful answer of the store
	StoreProblem string      // why the store does not answer, "" if it does
	Authority    Authority
	EarlyCommits []string // clients whose commits do not wait for a synchronous standby
	Accepting    bool     // the server was last known to accept writes of ordinary clients
	Draining     bool     // a planned stop is next: routers should hold new transactions
	Settings     Settings
	Unapplied    string             // why the server has not got the latest settings; empty if it has
	Fence        string             // "unfenced", or what guards the server and until when
	Watchdog     string             // the watchdog, and whether it is armed; empty if none
	NoWatchdog   bool               // this node does not lead: see View.StandsAside
	Reason       Reason             // of the last decision
	GaveUp       string             // why this node last stopped leading; empty if it leads or never did
	GaveUpKind   nodeapi.GaveUpKind // the kind of GaveUp
	Awaits       string             // the member that this node lets go first in an election
	Ails         []postgres.Ailment // health problems of the server and its disks
	// Unfit lists why this member is unfit to become the primary, or to follow a new one.
	Unfit []dcs.UnfitReason
	// Findings are what an operator should know, the most urgent first: about this member, and what
	// the store shows about the cluster.
	Findings []finding.Finding
	// Notices are the Findings as sentences, followed by the keys of the configuration that have no
	// effect and need none, and by the methods that a wrapper around a port hides (see [Config]).
	Notices          []string
	Task             string            // what runs on the server, "" if nothing
	Progress         string            // how far it is, in words; empty if unknown
	ScheduledRestart *ScheduledRestart // nil: none
	// Busy are the actions in progress, in the order of their lanes.
	Busy         []string
	NextLoop     time.Time
	ShuttingDown bool
	Named        bool // no other agent runs under our name
	RuleCounts   map[RuleID]uint64
	FenceFired   uint64 // how often a fence stopped the server, also before this agent; a bug without a fault
	// Demotions is how often the server was stopped for lack of authority or of a guard.
	Demotions uint64
	// Overruns is how often the decisions after one event did not end, which is a bug in the rules.
	Overruns int
	Member   dcs.MemberData // as we publish it
	// Unpublished says that the member key does not show Member yet, apart from positions.
	Unpublished bool
	// NoSession says that this member has no session in the store, and has failed to open one. It
	// cannot be elected meanwhile.
	NoSession bool
	// FenceDown says that the fence is lost, could not be armed, or misses a writable server.
	FenceDown bool
	// WatchdogProblem is why a watchdog could not be armed. It is empty if one is armed, or can be.
	WatchdogProblem string

	// FailsafeUntil is when failsafe mode stops being active here if nothing extends it: a leader's
	// authority by it, or another member's promise. Zero: it is not.
	FailsafeUntil time.Time

	// CommitsBlockedSince is since when this primary has had fewer synchronous standbys than its
	// commits wait for. It is zero if it has enough.
	CommitsBlockedSince time.Time

	// Replaced says that /sync lists this member, and that its data may lack commits which it has
	// confirmed, or that a primary has run on an earlier state of its data. GET /patroni must then
	// leave its position out, so that it is no vote.
	Replaced bool

	// Unswept says that the primary has crashed, and that the agent has not yet killed the backends
	// that may have outlived the postmaster. They could still acknowledge commits.
	Unswept bool

	Delayed       bool   // the server is a standby with recovery_min_apply_delay, and has WAL left to replay
	CloneFailures int    // how many copies into the data directory have failed in a row
	CloneProblem  string // why the last copy failed
}

// Leads reports whether the node holds the leader key with authority at now.
func (s *Status) Leads(now time.Time) bool { return s.Authority.Holds(now) }

// FailsafeActive reports whether this node leads by failsafe mode, or has accepted a leader that
// does.
func (s *Status) FailsafeActive(now time.Time) bool { return now.Before(s.FailsafeUntil) }

// Writable reports whether clients may be sent here to write: authority, and a server known to
// accept writes (safety 12).
func (s *Status) Writable(now time.Time) bool { return s.Leads(now) && s.Accepting }

// Asker is what REST sees of a node.
type Asker interface {
	Status() *Status
	Now() time.Time // the node's clock
	Submit(ctx context.Context, c Command) (Answer, error)
	// Wait returns the first published status for which ok is true.
	Wait(ctx context.Context, ok func(*Status) bool) (*Status, error)
	Explain() Explanation
	// Glance asks for a fresh observation and does not wait for it: the next Status shows it.
	Glance()
}

// Explanation answers "why": the last decision, each rule that was skipped and why, and every wait
// with its end.
type Explanation struct {
	Name     string        `json:"name"`
	At       time.Time     `json:"at"`
	Role     dcs.Role      `json:"role"`
	Rule     RuleID        `json:"rule"`
	Sentence string        `json:"sentence"`
	Passed   []Skipped     `json:"passed"`
	Until    *time.Time    `json:"until,omitempty"`        // when the wait of the rule ends at the latest
	Duty     string        `json:"should_be,omitempty"`    // what its server should be, and why
	Barred   string        `json:"may_not_lead,omitempty"` // why this node may not lead, whatever its WAL holds
	Fence    string        `json:"fence"`
	Watchdog string        `json:"watchdog,omitempty"`
	Notices  []string      `json:"notices,omitempty"`
	Events   []HistoryItem `json:"events"`           // the last changed decisions, newest last
	Absent   []Absent      `json:"absent,omitempty"` // members whose keys are gone

	Findings []finding.Finding `json:"findings,omitempty"` // as in Status
}

// HistoryItem is one changed decision.
type HistoryItem struct {
	At       time.Time `json:"at"`
	Rule     RuleID    `json:"rule"`
	Sentence string    `json:"sentence"`
	Trouble  bool      `json:"trouble,omitempty"` // it reports a failure

	ClearsRequest bool `json:"clears_request,omitempty"` // it deletes a request for a switchover or a failover
}
