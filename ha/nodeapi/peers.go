package nodeapi

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// PeerAnswer is one member's response to a poll, or the lack of one. An implementation of
// ha.Peers sets Name, and Reachable or else Problem. For a reachable member it also sets Role,
// State, InRecovery, Writable, Position, Tags, SystemID and StartID, and Scope and SelfName as the
// agent reports them: with those the node recognizes a stranger at the member's address.
type PeerAnswer struct {
	Name      string
	Reachable bool   // it responded, and the response could be read
	Problem   string `json:",omitempty"` // why it is not reachable
	// Silence says what the failure shows about its agent and machine; empty if nothing is certain.
	Silence string `json:",omitempty"`
	Says    string `json:",omitempty"` // the reason that its agent gives for what it does
	// GaveUp is why it last released the leader key, or stopped its server after losing the key.
	GaveUp       string     `json:",omitempty"`
	GaveUpKind   GaveUpKind `json:",omitempty"` // the kind of GaveUp; empty if not reported
	StartID      string     `json:",omitempty"` // random id of its agent's run; ours if we polled ourselves
	Role         dcs.Role
	State        dcs.State
	InRecovery   bool
	NotStreaming bool `json:",omitempty"` // a standby that receives no WAL at the moment
	Writable     bool // it is running and not in recovery
	// Leads means that its agent has authority. The server may be down and about to start.
	Leads bool `json:",omitempty"`
	// Unswept means that the member's primary has crashed, and that its agent has not yet killed
	// the backends that may have outlived the postmaster. They could still acknowledge commits.
	Unswept bool `json:",omitempty"`
	// Scope and SelfName are the cluster and the name that the agent reports; empty if it does not.
	Scope          string            `json:",omitempty"`
	SelfName       string            `json:",omitempty"`
	Position       postgres.Position // zero: it reported none
	Tags           Tags
	WatchdogFailed bool `json:",omitempty"`
	// Unfit is why its server could not be promoted; empty if no obstacle is known.
	Unfit    string        `json:",omitempty"`
	SystemID string        `json:",omitempty"`
	Age      time.Duration `json:",omitempty"` // of the observation that the answer rests on
	// UnfitReasons is Status.Unfit of the member; nil if not reported. It explains WatchdogFailed
	// and Unfit, which must be set as well.
	UnfitReasons []dcs.UnfitReason `json:",omitempty"`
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

	// Awaits names the member that it lets go first in an election; empty if there is none, or it
	// does not report that.
	Awaits string `json:",omitempty"`

	// LoginAge is that of the observation that the answer rests on; 0: no login is known to work.
	LoginAge time.Duration `json:",omitempty"`
	// DiskProbeAge is that of the same observation; 0: not reported.
	DiskProbeAge time.Duration `json:",omitempty"`

	// Received is how far a standby has received WAL; 0: unknown. Position may be further.
	Received postgres.LSN `json:",omitempty"`
	// Replayed is how far a standby has replayed WAL; 0: unknown.
	Replayed postgres.LSN `json:",omitempty"`
	// ReplayHeld says that a standby's replay is paused, or waits out recovery_min_apply_delay.
	// PostgreSQL begins no new stream meanwhile.
	ReplayHeld bool `json:",omitempty"`

	// Receivers are the application names that its server streams WAL to. They are only for
	// display: no decision depends on them, and flight records leave them out.
	Receivers []string `json:"-"`
	// ServerVersion is that of its running server; 0: unknown. It is only for display, too.
	ServerVersion postgres.Version `json:"-"`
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

// FailsafeAsk is the body of POST /failsafe, with which a leader asks the others to accept it.
type FailsafeAsk struct {
	Name    string            `json:"name"`
	ConnURL string            `json:"conn_url"`
	APIURL  string            `json:"api_url"`
	Slots   map[string]uint64 `json:"slots"` // positions of its replication slots
	// Pod is the uid of the leader's pod, if the store is Kubernetes.
	Pod string `json:"tanist_pod,omitempty"`
	// LSN and Timeline are how far its WAL reaches, which it cannot write to /status. Patroni and
	// releases before 0.4.0 send none.
	LSN      uint64 `json:"tanist_lsn,omitempty"`
	Timeline uint32 `json:"tanist_timeline,omitempty"`
}

// FailsafeAnswer is one member's response to a [FailsafeAsk], or the lack of one.
type FailsafeAnswer struct {
	Name     string
	Accepted bool
	Problem  string `json:",omitempty"` // why it did not accept
	// Promise is how long the member stays out of elections, counted from its response. It is 0 if
	// not reported (Patroni).
	Promise time.Duration `json:",omitempty"`
	LSN     postgres.LSN  `json:",omitempty"` // its position; 0 if not reported
}

// GaveUpKind classifies why a member stopped leading.
type GaveUpKind string

// The kinds. One that this release does not know counts as GaveUpOther.
const (
	// GaveUpStartTimeout means that it has used up primary_start_timeout. An election does not wait
	// that long for it again.
	GaveUpStartTimeout GaveUpKind = "start-timeout"
	GaveUpSwitchover   GaveUpKind = "switchover" // on request
	GaveUpOther        GaveUpKind = "other"
)
