package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// LocalView is the server as last observed, corrected by what has happened since.
type LocalView struct {
	Known      bool                 // an observation has been made
	Obs        postgres.Observation // the last observation
	Sent       time.Time            // when Obs began
	At         time.Time            // when Obs ended
	Before     postgres.Position    // the position at the previous observation
	BeforeSent time.Time            // when the previous observation began
	Stale      bool                 // the server must be observed again
	// Disturbed is when something happened to the server while its postmaster kept running. Earlier
	// observations no longer hold.
	Disturbed time.Time
	// PromotionAsked is the postmaster that was told to promote. It may do so minutes later (safety
	// 5.5).
	PromotionAsked postgres.Postmaster
	Dead           postgres.Postmaster // the postmaster that was last reported to have ended
	Upstream       *postgres.Upstream  // the upstream that we last configured; nil if unknown or none
	UpstreamSet    bool                // we have configured Upstream successfully
	// Crashed is when a writable server ended although we did not stop it. It is zero once one runs
	// again.
	Crashed time.Time
	// Awaited is when a leader that hands over last asked whether all its WAL is here.
	Awaited time.Time `json:",omitzero"`
	// Halted is when the server was shut down cleanly from outside. It is zero once one runs again.
	Halted time.Time `json:",omitzero"`
	// Unswept means that the primary has crashed, and that the agent has not yet killed the
	// backends that may have outlived the postmaster. They could still acknowledge commits.
	Unswept    bool
	WasPrimary bool // the server was writable when last seen alive
	// Cloned means that the data directory is a fresh clone, on which no server has started yet.
	Cloned        bool
	CloneFailures int       `json:",omitempty"` // failed clones since the last successful one
	Closed        bool      // after bootstrap: ordinary clients cannot log in yet
	StartFailures int       // failed starts in a row
	StartFailed   time.Time // when a start last failed
	StartProblem  string    // why the last start failed
	Started       time.Time // when the last start succeeded, if it was as a standby; else zero
	// Relapses counts how often in a row a standby has started successfully, and has then exited
	// with an error within loop_wait. Each time counts as a failed start, so the retries slow down.
	Relapses  int
	LastAlive time.Time // when the server was last seen running
	// NotStreaming is since when a running standby has had no streaming WAL receiver. It is zero if
	// the server streams, or is no standby.
	NotStreaming time.Time
	// Stalled is since when a standby that does not stream has waited for WAL at the same position;
	// zero if it has not.
	Stalled   time.Time `json:",omitzero"`
	Resumed   time.Time // when a running standby was last seen to stream again
	Elsewhere Elsewhere `json:",omitzero"` // a stream that we did not configure
	// Starved is the time since which PostgreSQL has paused WAL replay on this standby, because a
	// parameter such as max_connections is lower than on the primary. It is zero if replay is not
	// paused for that reason. It has nothing to do with CPU time.
	Starved time.Time
	// Astray says how this server's WAL has diverged from the leader's history, so that it needs a
	// rewind or a new clone. It is empty if no divergence is known, and once the server streams.
	Astray   string
	Outdated string    // why readers should not be sent here, as of Obs; empty if they may
	Silent   time.Time // since when a running server has answered no SQL; zero if it does, or is down
	// Incapable is since when a health problem has kept the server from working as a leader; zero
	// if there is none.
	Incapable time.Time
	// Held is since when a primary has been closed until its standbys catch up; zero if it is not.
	Held time.Time `json:",omitzero"`
	// LowerBound is since when our position has been only a lower bound; zero if it is exact, or
	// there is none.
	LowerBound     time.Time `json:",omitzero"`
	Demoted        bool      // the last stop was a demotion
	Archived       bool      // leftover WAL was archived, or abandoned, since the server last ran
	ArchiveProblem string    // why the archive lacks part of our WAL; empty if no gap is known

	// NoSignal is since when a streaming standby has lacked standby.signal; zero: it has the file.
	NoSignal time.Time `json:",omitzero"`
	// Prompted is when the leader last reported that our stream has stalled.
	Prompted time.Time `json:",omitzero"`

	// StoppedFor is when the server was last stopped for each kind of health problem.
	StoppedFor map[postgres.AilmentKind]time.Time `json:",omitempty"`

	Internal LocalInternal `json:",omitzero"`
}

// LocalInternal is the part of [LocalView] that is not API.
type LocalInternal struct {
	StartFault StartFault `json:",omitempty"` // the kind of StartProblem
	// Refusals is how many starts in a row have failed with [StartRefusesHistory]. Other failures
	// do not count: the start after the first refusal may remove its cause.
	Refusals int `json:",omitempty"`
	// StartTook is how long the last start ran before it failed.
	StartTook time.Duration `json:",omitempty"`
	// LastStarting is when the server last seemed to be starting. It is zero once the server has
	// answered a query or refused the agent, and while it is down.
	LastStarting time.Time `json:",omitzero"`
	// ClonePause is how long a failed clone is not repeated, if that is longer than loop_wait.
	ClonePause time.Duration `json:",omitempty"`
	// HeldForConsumers means that the last start was closed only to keep logical consumers out.
	HeldForConsumers bool `json:",omitempty"`
	// ConsumersAhead means that the server last ran as a primary whose failover slots waited for no
	// standby. Their consumers were free to read all of its WAL.
	ConsumersAhead bool `json:",omitempty"`
	// Unsynced are the leader's failover slots that our standby has no copy of.
	Unsynced []UnsyncedSlot `json:",omitempty"`
	// HeldEnd is a position beyond which a closed server has no commit; zero if none is known.
	HeldEnd postgres.Position `json:",omitzero"`
	// Senders are the WAL senders of Obs.
	Senders []SeenSender `json:",omitempty"`
	// AtSwitch is since when each observation has shown ReplayAtSwitch, or zero.
	AtSwitch time.Time `json:",omitzero"`
	// SlowRead is since when each read of the data directory has timed out, or zero.
	SlowRead time.Time `json:",omitzero"`
	// WasInProduction is what the files last showed. It is set only while they are unreadable.
	WasInProduction bool `json:",omitempty"`
	// AdmittedAsLeader is when a new session last worked while we led.
	AdmittedAsLeader time.Time `json:",omitzero"`
	// DiskRepaired is when the last problem of a disk ended. It is zero while there is one.
	DiskRepaired time.Time `json:",omitzero"`
}

// ConfiguredView is which settings and slots were applied to the server.
type ConfiguredView struct {
	Version uint64      // grows whenever the server must be configured again
	Sent    uint64      // the version in progress
	Done    uint64      // the version last applied
	Failed  time.Time   // when configuring last failed; zero after a success
	Problem string      // why configuring failed
	Reloads uint64      `json:",omitempty"` // how often the server was reloaded for new settings
	Leading bool        `json:",omitempty"` // the settings are those of a standby cluster's leader
	SlotsAt time.Time   // when EnsureSlots last ended
	Slots   string      // the SlotOrderKey of the last EnsureSlots
	Copied  CopyAttempt `json:",omitzero"` // the last restart for copies of logical slots

	SlotsFailed  bool   `json:",omitempty"` // the last EnsureSlots failed
	SlotsProblem string `json:",omitempty"` // why, if it failed twice in a row

	StandbySlots     string `json:",omitempty"` // synchronized_standby_slots as it was sent last
	KeptStandbySlots bool   `json:",omitempty"` // StandbySlots was left as the files had it
	Feedback         bool   `json:",omitempty"` // Settings.Feedback as it was sent last

	Internal ConfiguredInternal `json:",omitzero"`
}

// ConfiguredInternal is the part of [ConfiguredView] that is not API.
type ConfiguredInternal struct {
	SyncSlots bool `json:",omitempty"` // Settings.SyncSlots as it was sent last
}

// IsRunning reports whether a postmaster runs on our data directory.
func (v *View) IsRunning() bool { return v.Local.Known && v.Local.Obs.Postmaster != nil }

// MayWrite reports whether the server may be acknowledging commits of ordinary clients. In doubt it
// returns true.
func (v *View) MayWrite() bool {
	if t := v.Task; t != nil &&
		(t.Task.Kind == postgres.TaskPromote || t.Task.AsPrimary || t.Task.Kind == postgres.TaskOpen) {
		return true
	}
	o := &v.Local.Obs
	if !v.IsRunning() || v.IsClosedToClients() || v.IsFinishingShutdown() {
		return false
	}
	if v.PromotionPending() {
		return true
	}
	if o.SQL != nil {
		return !o.SQL.InRecovery
	}
	return !o.Standby
}

// PromotionPending reports whether this server was told to promote. A busy startup process may do
// so long after the task was abandoned, so only a stop cancels it.
func (v *View) PromotionPending() bool {
	p := v.Local.Obs.Postmaster
	return p != nil && (*p == v.Local.PromotionAsked || v.Local.Obs.PromotionAsked)
}

// IsClosedToClients reports whether ordinary clients are kept out: the cluster was bootstrapped,
// and not opened yet.
func (v *View) IsClosedToClients() bool { return v.Local.Closed || v.Local.Obs.Closed }

// AwaitsCatchUp reports whether the server stays closed, also as a primary, until synchronous
// standbys have its WAL. An agent that finds a closed server has to assume so.
func (v *View) AwaitsCatchUp() bool { return v.Local.Obs.Held && !v.Local.Internal.HeldForConsumers }

// IsPrimary reports whether the server is known to run, and not in recovery. If it refuses our
// connection, its control file decides.
func (v *View) IsPrimary() bool {
	o := &v.Local.Obs
	if o.SQL == nil {
		return v.IsRunning() && o.Refused && o.Control != nil && o.Control.State == postgres.ControlInProduction
	}
	return v.IsRunning() && !o.SQL.InRecovery
}

// IsStandby reports whether the server is known to run in recovery.
func (v *View) IsStandby() bool {
	return v.IsRunning() && v.Local.Obs.SQL != nil && v.Local.Obs.SQL.InRecovery
}

// RunsAsStandby is IsStandby, and also true for one that admits nobody (safety 3.10).
func (v *View) RunsAsStandby() bool { return v.IsStandby() || v.Local.Obs.Unopened != nil }

// LocalSystemID is the system identifier of our data directory; empty if there is none.
func (v *View) LocalSystemID() string {
	if c := v.Local.Obs.Control; c != nil {
		return c.SystemID
	}
	return ""
}

// HasData reports whether the data directory may be started.
func (v *View) HasData() bool { return v.Local.Known && v.Local.Obs.DataDir == postgres.DataDirReady }

// ShutDownCleanly reports whether pg_control shows a clean shutdown, of a primary or a standby.
func (v *View) ShutDownCleanly() bool {
	c := v.Local.Obs.Control
	return c != nil && (c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery)
}

// NeedsData reports whether the data directory has to be filled first.
func (v *View) NeedsData() bool {
	dir := v.Local.Obs.DataDir
	return v.Local.Known && (dir == postgres.DataDirEmpty || dir == postgres.DataDirUnfinished)
}

// LocalPosition is how far our WAL reaches, if the server responds.
func LocalPosition(l *LocalView) (postgres.Position, bool) {
	if !l.Known || l.Obs.SQL == nil {
		return postgres.Position{}, false
	}
	return l.Obs.SQL.Position(), true
}

// IsPositionOld reports whether an observation is overdue, as after a freeze of the agent. A
// primary has gone on writing meanwhile.
func (v *View) IsPositionOld(now time.Time) bool {
	return now.Sub(v.Local.Sent) > v.Settings.LoopWait*5/4
}

// DisablingProblem returns the health problem that keeps our server from working as a leader, or
// nil.
func (v *View) DisablingProblem() *postgres.Ailment {
	for i, a := range v.Local.Obs.Ails {
		if a.Kind.Disk() || a.Kind == postgres.ServerHangs || a.Kind == postgres.SessionsFail {
			return &v.Local.Obs.Ails[i]
		}
	}
	return nil
}

// IsFinishingShutdown reports whether the server has written its last checkpoint. No client is left
// or accepted, and it only sends and archives the end of its WAL.
func (v *View) IsFinishingShutdown() bool {
	t := v.Task
	return t != nil && t.Task.Kind == postgres.TaskStop && t.Phase == postgres.PhaseShutDown
}

// NewSessionsProblem returns the health problem that keeps all new clients out, or nil.
func (v *View) NewSessionsProblem() *postgres.Ailment {
	return v.Ailment(postgres.NoNewSessions, postgres.SessionsFail, postgres.ServerHangs)
}

// Ailment returns the server's first health problem of one of these kinds, or nil.
func (v *View) Ailment(kinds ...postgres.AilmentKind) *postgres.Ailment {
	for i, a := range v.Local.Obs.Ails {
		if slices.Contains(kinds, a.Kind) {
			return &v.Local.Obs.Ails[i]
		}
	}
	return nil
}
