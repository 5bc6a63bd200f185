package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// View is what a node knows: facts with their times, no policy. Fold makes a new one of each event;
// what it points to is never changed afterwards, so that views can be kept and compared.
type View struct {
	Self     Self
	Settings settings.Settings
	Asked    settings.Timeouts // the times of Settings before Mixed is applied
	Mixed    bool              // a live member does not run tanist
	// LastTTL is the largest ttl in effect before the present one, until it is that long ago
	// (safety: W).
	LastTTL    time.Duration
	LeastTTL   time.Duration // the smallest such; a promise may be as short
	TTLChanged time.Time
	Store      StoreView
	Session    SessionView
	Lease      Lease
	Initialize ClaimView
	Local      LocalView
	Task       *TaskView // nil: the server's lane is free
	LastTask   *TaskResult
	// how the last task of each kind has ended; never changed in place
	Results         map[postgres.TaskKind]*TaskResult `json:",omitempty"`
	Handover        *Handover                         // a stop that hands the leader key over; nil: none
	FailedRequest   dcs.Version                       // of /failover: it could not be done
	FailedWhy       string
	RequestSeen     time.Time // when the present /failover was read first
	ConfigRaw       []byte    // the dynamic configuration in effect; nil: none known
	ConfigRefused   string    `json:",omitempty"` // why the one in the store is not in effect; "": it is
	PromoteFailures int       // under the present lease
	Vacancy         Vacancy
	// the highest number that was ever heard of: a store may forget, or be cut off from us,
	// meanwhile
	Newest   postgres.Timeline
	Changed  StoreChange // the store that answers is not the one in which we knew the cluster
	Peers    map[string]PeerView
	Fence    FenceView
	Failsafe FailsafeView
	Watchdog WatchdogView
	Rejoin   Rejoin
	Lanes    [numLanes]Flight
	// when an action, by its name, has failed last; it is not there after one that succeeded
	Failed      map[string]time.Time `json:",omitempty"`
	Configured  ConfiguredView
	Sync        SyncView              `json:",omitzero"`
	Succession  Succession            `json:",omitzero"`
	GaveUp      string                `json:",omitempty"` // why we gave the leader key up last
	Pause       PauseView             `json:",omitzero"`
	AbsentSlots map[string]AbsentSlot // by name; never changed in place
	Commands    []PendingCommand
	Order       *Order            `json:",omitempty"` // that is being carried out; nil: none
	Scheduled   *ScheduledRestart `json:",omitempty"`
	Shutdown    time.Time         // when the end of the agent was requested; zero: not
	Adopted     bool              // the server was found writable when the agent started, and has no authority yet
	TookOver    bool              // the leader key of our earlier run was requested
	AskedTTL    time.Duration     // the ttl that our session was last asked with
	Problem     string            // why bootstrapping the cluster failed
	// how often the server was stopped because it had no right to write, or nobody guarded it
	Demotions uint64
	ClockJump ClockJump // the last one
	Killed    time.Time // last time the server was killed from outside of a task
	Fatal     string    // why the node cannot continue
	Done      bool      // the node has ended

	Now time.Time `json:",omitzero"` // while rules are asked: the time; otherwise zero
	Due time.Time // while rules are asked: when to ask them again (see before); otherwise zero

	// Standbys is how the standbys of a synchronous primary move, by member; never changed in
	// place.
	Standbys map[string]StandbyProgress `json:",omitempty"`
	// CommitsBlocked is since when our primary has lacked the standbys that its commits need.
	CommitsBlocked time.Time `json:",omitzero"`
}

// Self is what never changes while the node runs.
type Self struct {
	Name, Scope, Version, Release string
	StartID                       string
	ConnURL, APIURL, ProxyURL     string
	Started                       time.Time
	CanFound                      bool   // a bootstrap section exists
	FoundConfig                   []byte // what is written to /config after bootstrapping
	Fence                         string // what Fence.Describe said
	Fenced                        bool   // there is a fence
	Watchdog                      string // what Watchdog.Describe said; "": there is none
}

// Flight is an action in progress on a lane.
type Flight struct {
	ID    uint64 // 0: the lane is free
	Since time.Time
	Name  string
	Given bool // given up: the node no longer waits for its answer
}

// StoreView is the cluster as last read, and how the store has answered.
type StoreView struct {
	Known   bool
	Cluster dcs.Cluster
	Outage  Outage      `json:",omitzero"` // the last one
	Sent    time.Time   // when the read began: it shows everything that finished before
	At      time.Time   // when its answer came
	Tried   time.Time   // last time a read began
	Stale   bool        // something has changed since
	Urgent  bool        // and it is of a kind that cannot wait for the next loop
	Drifted bool        // members have written their keys since, most likely their positions
	Seen    dcs.Version // newest version that hints or writes have shown
	Hinted  dcs.Version `json:",omitempty"` // of the last hint
	// what Hinted was when the last read began: that read shows the whole transaction
	Covered  dcs.Version `json:",omitempty"`
	Answered time.Time   // last answer of any kind
	// when we noticed last that we had not heard of the store: a request failed, or none was made
	// for two loops
	Away       time.Time
	FailedAt   time.Time // last request that failed because the store was unreachable; zero after an answer
	FailedWhy  string    // how the first of the requests has failed that were not answered since
	Refused    time.Time // last such request
	LeaderHint time.Time // last news of the leader key, or that news may have been missed
	// last write, except for the member key, that the store refused or lost; zero after one that it
	// took
	WriteFailed time.Time
	// how the last request has failed because the store was unreachable; "": it was answered
	Problem      string
	Member       dcs.MemberData // as last published
	MemberAt     time.Time      // zero: never
	MemberFailed time.Time
	MemberRides  bool // it was written with the last renewal
}

// SessionView is the session that our keys are bound to.
type SessionView struct {
	ID   string // "": none known
	TTL  time.Duration
	Kept time.Time // when the last keepalive was sent that certainly extended it
	// when the last keepalive was sent that was answered: the same, but in a store where an answer
	// is no proof yet
	Sent time.Time
	// the part of Kept that authority may be dated from: its opening, or a confirmation together
	// with the leader key (safety 2.1)
	Proven time.Time
	Failed time.Time
	Pace   dcs.Pace `json:",omitzero"` // of its renewals
}

// LeaseState says what we know of the leader key.
type LeaseState string

// States of the lease. There is no "expired": that is a function of now.
const (
	LeaseNone  LeaseState = ""      // we do not hold it, as far as we know
	LeaseHeld  LeaseState = "held"  // the store said so; Auth says until when that may be believed
	LeaseDoubt LeaseState = "doubt" // an acquire or release of unknown outcome: read before anything else
	LeaseLost  LeaseState = "lost"  // the store said that it is not ours any more
	// LeasePromised: the key expired while the store was unreachable, and the promises of all
	// members stand in for it until the authority by failsafe ends. Nobody else can have taken it;
	// it is to be acquired again.
	LeasePromised LeaseState = "promised"
)

// Lease is our hold on the leader key.
type Lease struct {
	State    LeaseState
	Leader   dcs.Meta
	Auth     Authority
	Since    time.Time         // when it was acquired
	Timeline postgres.Timeline // reserved with it, for the promotion
	// the reservation that was used before the cluster became a standby cluster
	Spent postgres.Timeline `json:",omitempty"`
	// renewals that may still try to reserve one, after a standby cluster was promoted
	Reserves int       `json:",omitempty"`
	Decided  time.Time // when the decision to acquire it was made
	// a read showed it: a leader of the store that was deposed may have answered the last keepalive
	// (safety 2.1)
	Unconfirmed bool
	Late        bool      // the acquire took so long that its reasons must be checked again (safety 3.6)
	Looked      time.Time // when Late was set: facts older than this do not count
	Cause       string    // why it was lost
	// it was given up, by a request that may still reach the store: it is not ours to use any more
	Giving bool
	// /sync as the last leader left it, once this node has written it for its promotion, and until
	// it may have taken writes
	SyncBefore   *dcs.Sync `json:",omitempty"`
	RenewFailed  time.Time // last renewal that was not confirmed; zero after a confirmed one
	RenewProblem string
}

// ClaimView is the right to bootstrap the cluster.
type ClaimView struct {
	Mine    *dcs.Initialize // the incarnation of /initialize that we created; nil: none
	Failed  time.Time
	Founded bool // the server in our data directory was made under that right
	Opened  bool // clients may have been let in since: nothing of it is thrown away any more
}

// LocalView is the server as last observed, corrected by what has happened since.
type LocalView struct {
	Known      bool
	Obs        postgres.Observation
	Sent       time.Time
	At         time.Time
	Before     postgres.Position // position at the observation before
	BeforeSent time.Time
	Stale      bool // observe again
	// when something happened to the server while its postmaster lived: what was seen before holds
	// no more
	Disturbed time.Time
	// the postmaster that was told to promote: it may do so minutes later (safety 5.5)
	PromotionAsked postgres.Postmaster
	Dead           postgres.Postmaster // the postmaster that was last reported to have ended
	Upstream       *postgres.Upstream  // that the server was last configured with by us; nil: unknown or nobody
	UpstreamSet    bool
	Crashed        time.Time // a writable server ended without having been told, and none has run since; zero: no
	Awaited        time.Time `json:",omitzero"` // when a leader that hands over last asked whether all its WAL is here
	// somebody else shut the server down in order, and none has run since; zero: no
	Halted     time.Time `json:",omitzero"`
	Unswept    bool      // the leftover processes of such a server may still run
	WasPrimary bool      // it ran writable when last seen alive
	// a clone filled the data directory, and the server was not started since: nothing of its own
	// is in it
	Cloned        bool
	CloneFailures int  `json:",omitempty"` // since the last clone that succeeded
	Closed        bool // told by bootstrap: ordinary clients cannot log in yet
	StartFailures int  // in a row
	StartFailed   time.Time
	StartProblem  string
	Started       time.Time // when a start as a standby has succeeded; zero: the last start was another
	Relapses      int       // how often in a row such a server has ended by itself soon after it was started
	LastAlive     time.Time
	// since when a running standby has had no receiver that streams; zero: it streams, or is none
	NotStreaming time.Time
	// since when it has also waited for WAL at the same position; zero: it has not
	Stalled   time.Time `json:",omitzero"`
	Resumed   time.Time // when a running standby was last seen to stream again
	Elsewhere Elsewhere `json:",omitzero"` // a stream that we did not configure
	// since when PostgreSQL has paused the replay because of insufficient settings; zero: it has
	// not
	Starved  time.Time
	Astray   string    // how our WAL has diverged from a leader's; "" as far as known, and once it streams
	Outdated string    // why readers are not to be sent here, as of the last observation; see func outdated
	Silent   time.Time // since when a running server has answered no SQL; zero: it answers, or is down
	// since when the server suffers from something that keeps it from a leader's work; zero: it
	// does not
	Incapable time.Time
	// since when a primary has been closed until its standbys catch up; zero: it is not
	Held time.Time `json:",omitzero"`
	// since when our position has been a lower bound; zero: it is exact, or there is none
	LowerBound     time.Time `json:",omitzero"`
	Demoted        bool      // the last stop was a demotion
	Archived       bool      // what the server has left to archive was archived, or given up, since it ran last
	ArchiveProblem string    // why the archive lacks part of our WAL; "": nothing is known to be missing

	// NoSignal is since when a streaming standby has lacked standby.signal; zero: it has the file.
	NoSignal time.Time `json:",omitzero"`
	// Prompted is when the leader last reported that our stream stands still.
	Prompted time.Time `json:",omitzero"`

	// StoppedFor is when the server was last stopped for each kind of ailment. It is never changed
	// in place.
	StoppedFor map[postgres.AilmentKind]time.Time `json:",omitempty"`
}

// TaskView is the task in progress.
type TaskView struct {
	ID          uint64
	Task        postgres.Task
	Why         Why
	Since       time.Time
	Phase       postgres.PhaseName
	PhaseAt     time.Time // when Phase was reached
	Text        string
	Cancelled   string
	CancelledAt time.Time
}

// TaskResult is how the last task ended.
type TaskResult struct {
	Task    postgres.Task
	Why     Why
	At      time.Time
	Fault   *Fault
	Outcome postgres.Outcome
}

// LastResult is how the last task of that kind has ended; nil: none has.
func (v *View) LastResult(kind postgres.TaskKind) *TaskResult {
	if r := v.Results[kind]; r != nil {
		return r
	}
	if l := v.LastTask; l != nil && l.Task.Kind == kind { // the flight records of the first release know this one alone
		return l
	}
	return nil
}

// Handover is a stop after which another should lead.
type Handover struct {
	Why       Why
	Candidate string      // "": whoever has all WAL
	Request   dcs.Version // of /failover, 0: none
	// what the server suffers from, if that is why, and nobody has asked for it
	Ailment   string            `json:",omitempty"`
	Timeline  postgres.Timeline // that the WAL ends on; 0: unknown
	End       postgres.LSN      // end of the shutdown checkpoint; 0: not there yet
	EndAt     time.Time
	Best      postgres.LSN // furthest position that an asked peer has reported since
	Advanced  time.Time    `json:",omitzero"` // when a candidate last reported more WAL than before
	Reached   string       // who has all WAL
	ReachedAt time.Time    `json:",omitzero"` // when that was reported
	Released  bool
	Failed    string // why it was given up: start again here

	Slots      string `json:",omitempty"` // the logical slots that the next leader should have, with commas
	NeedsSlots bool   `json:",omitempty"` // a standby that lacks one of them does not take over
}

// Vacancy is what we remember about the absence of a leader.
type Vacancy struct {
	Since    time.Time    // when we saw it first; zero: there is a leader
	Known    []dcs.Member // the members when somebody led last
	Last     *dcs.Member  // the last leader, as its member key was when we saw it last; nil: none known
	LastSeen time.Time
	LastName string
	// the leader key was acquired again after we saw it last: LastName may not be the last leader
	Unseen bool      `json:",omitempty"`
	Ended  bool      // the last leader's server was stopped cleanly, as it said when it released its key
	Moved  time.Time // when our own position was last seen to grow during the vacancy
}

// PeerView is one member as it answered last.
type PeerView struct {
	Asking      uint64 // id of the request in progress
	Sent        time.Time
	At          time.Time // of the answer below
	AskedAt     time.Time // when that was asked, or, if it was observed before, when that was
	Old         bool      // it was observed before it was asked: its server does not answer
	Answer      PeerAnswer
	SilentSince time.Time // first of the unanswered polls in a row
	CloneFailed time.Time
	Seen        time.Time `json:",omitzero"` // when its server was observed, if that was before it was asked
	Steady      time.Time `json:",omitzero"` // since when its answers have had the same position
	Undecided   time.Time `json:",omitzero"` // since when it has answered without an exact position
	Prompted    time.Time `json:",omitzero"` // when it was last told that its stream stands still
	SenderEnded time.Time `json:",omitzero"` // when we last ended a WAL sender that it had given up
}

// FenceView is the guard as it has acknowledged.
type FenceView struct {
	Armed     bool
	Order     FenceOrder
	Answered  time.Time // when it acknowledged that
	Until     time.Time // the latest end that it may have been told of, acknowledged or not; zero: it is not armed
	Dismissed bool      // it is being disarmed: it guards nobody any more
	Lost      string    // why it is gone; "": it is there
	Suspect   uint64    // an order that was in progress when it was lost: its acknowledgement counts for nothing
	Failed    time.Time
	Problem   string
	Failures  int       // orders in a row that were not acknowledged
	Unguarded time.Time // since when the server may write and nobody guards it; zero: it is guarded, or cannot write
	Fired     uint64    // how often it has ended the server
}

// WatchdogView is the watchdog as it has answered.
type WatchdogView struct {
	State      WatchdogState
	Order      WatchdogOrder // the last one that was acknowledged; zero: it is not armed
	End        time.Time     // the machine is not reset before; zero: the device does not run
	Failed     time.Time     // last order that was refused; zero after one that was taken
	Problem    string        // and why
	Checked    time.Time     // last check of whether it could be armed
	Lacks      string        // what that check found missing
	Used       time.Time     // the newest renewal that an acknowledged order has rested on
	Tried      time.Duration // the timeout last requested of a running device
	StopFailed time.Time     // last failed attempt to stop it
}

// ClockJump is a jump of the machine's wall clock against the node's own. Nothing is decided by the
// wall clock, but a machine that was frozen may show it in this way only.
type ClockJump struct {
	At time.Time     // zero: there was none
	By time.Duration // negative: back
}

// Rejoin is what we know about our WAL against the leader's.
type Rejoin struct {
	Leader    dcs.Version // incarnation of the leader key that the facts below belong to
	Since     time.Time   // when we saw that incarnation first
	Lineage   *postgres.Lineage
	LocalAt   time.Time // when the local side was seen
	At        time.Time // when the leader was last asked, or the attempt ended
	Answers   time.Time // since when it answers, and we were pointed at no other upstream
	Tries     int       // failed attempts in a row
	First     time.Time // when the first of them failed
	Failed    time.Time
	Problem   string
	Recovered bool // crash recovery was tried
	// where our WAL ends, if the leader no longer has what follows; 0: it has, as far as known
	Gone     postgres.LSN `json:",omitempty"`
	Restarts int          // stops to rejoin, since the standby last received WAL over a stream
	Rewinds  int          // failed rewinds in a row
	Rewound  int          // rewinds against this leader that succeeded
}

// ConfiguredView is what the server was told of the settings.
type ConfiguredView struct {
	Version uint64 // counts Settings values
	Sent    uint64 // the version in progress
	Done    uint64
	Failed  time.Time
	Problem string
	Reloads uint64 `json:",omitempty"` // how often the server was reloaded for them
	Leading bool   `json:",omitempty"` // they are those of the leader of a standby cluster
	SlotsAt time.Time
	Slots   string      // the wanted slots that were ensured last
	Copied  CopyAttempt `json:",omitzero"`

	SlotsFailed  bool   `json:",omitempty"` // the last order of slots has failed
	SlotsProblem string `json:",omitempty"` // how, if the one before has failed too

	StandbySlots     string `json:",omitempty"` // synchronized_standby_slots as it was sent last
	KeptStandbySlots bool   `json:",omitempty"` // it was left as the files had it
	Feedback         bool   `json:",omitempty"` // Settings.Feedback as it was sent last
}

// PendingCommand waits for an answer.
type PendingCommand struct {
	ID      uint64
	Command Command
	At      time.Time
}
