package postgres

import (
	"errors"
	"time"
)

// ErrRefused wraps the error of a promotion that the user's pre_promote rejected. The server
// received no promotion request.
var ErrRefused = errors.New("pre_promote refused")

// ErrWALGone is wrapped by the error of a task that needs WAL which its upstream has removed.
var ErrWALGone = errors.New("no longer has the WAL")

// TaskKind names a piece of work on the local server that takes time. At most one runs at once.
type TaskKind string

// The tasks. Each ends by itself, by failure, or by cancellation of its context where its phase
// allows that.
const (
	// TaskBootstrap makes a new cluster (by initdb or from a backup, then roles, post_bootstrap)
	// and leaves it running, closed, as primary.
	TaskBootstrap TaskKind = "bootstrap"
	// TaskOpen lets ordinary clients into a server that runs closed.
	TaskOpen TaskKind = "open"
	// TaskClone fills an empty (or wiped) data directory from Upstream, or from a backup.
	TaskClone TaskKind = "clone"
	// TaskStart starts the server: as a standby of Upstream (nil: no upstream), or with AsPrimary
	// as the writable primary after a crash. It first sweeps what an earlier postmaster left, and
	// ends when the server accepts connections.
	TaskStart TaskKind = "start"
	// TaskStop stops the server, escalating from fast to immediate to SIGKILL (it may begin at a
	// later step, see Stop).
	TaskStop TaskKind = "stop"
	// TaskPromote makes the running standby writable.
	TaskPromote TaskKind = "promote"
	// TaskFollow points the running standby at Upstream, by reload if that suffices.
	TaskFollow TaskKind = "follow"
	// TaskLineage learns what is needed to judge divergence from Upstream: its timeline and
	// history. Changes nothing.
	TaskLineage TaskKind = "lineage"
	// TaskRecover runs crash recovery in single-user mode, so that pg_control shows where the WAL
	// ends. No client can connect.
	TaskRecover TaskKind = "recover"
	// TaskRewind runs pg_rewind against Upstream, after crash recovery if the control file asks for
	// that.
	TaskRewind TaskKind = "rewind"
	// TaskWipe moves a failed or diverged data directory out of the way, or empties it. With an
	// Upstream it keeps whole data, and fails, if TaskClone with the same fields cannot succeed.
	TaskWipe TaskKind = "wipe"
	// TaskCheckpoint runs CHECKPOINT: after a promotion, so that pg_control shows the new timeline
	// for members that rewind, and before a planned stop. The node cancels it before another task.
	TaskCheckpoint TaskKind = "checkpoint"
	// TaskArchive archives what a server that is down has left to archive, as far as it belongs to
	// Lineage: it runs archive_command until nothing is left, or the task is cancelled.
	TaskArchive TaskKind = "archive"
	// TaskReconnect ends a silent WAL receiver, so that PostgreSQL starts a new one. It does
	// nothing unless a new connection shows that Upstream has more WAL.
	TaskReconnect TaskKind = "reconnect"
	// TaskEndSender ends the WAL sender Sender, if its flush position is still End.
	TaskEndSender TaskKind = "end sender"
	// TaskSkipArchive ends a standby's restore_command until it streams. It fails unless Upstream
	// has the WAL of Timeline from End on.
	TaskSkipArchive TaskKind = "skip-archive"
	// TaskUnblockReplay terminates the sessions that may block a standby's replay, as a promotion
	// does. It is used only if SQLFacts.ReplayBlocked is set.
	TaskUnblockReplay TaskKind = "unblock replay"
	// TaskUnlockCatalog terminates the session that is most likely to cause
	// Observation.CatalogLocked. It is used only if that is set.
	TaskUnlockCatalog TaskKind = "unlock catalog"
	// TaskSwitchWAL makes a primary begin a new WAL segment. It is used only if
	// Observation.DroppedRecord is set.
	TaskSwitchWAL TaskKind = "switch-wal"
	// TaskFetchWAL adds the WAL of Timeline up to End to a standby whose primary is down, and waits
	// for its replay. It needs that primary's agent, so the node does not pass it to Run.
	TaskFetchWAL TaskKind = "fetch-wal"
	// TaskMark puts the mark Replaced on the data directory, or removes the mark if that is nil.
	TaskMark TaskKind = "mark"
	// TaskCheckName checks whether Upstream, the primary of another cluster, has a member with one
	// of the names in Receivers. If so, each observation reports NameTaken from then on.
	TaskCheckName TaskKind = "check name"
	// TaskFindMember looks for a former member that is not among Members, and whose server answers
	// with the system identifier of our data, or accepts a connection and does not answer in time.
	// It is used only if Observation.KnowsMembers is set.
	TaskFindMember TaskKind = "find member"
	// TaskSwitch puts the data directory aside, and the data of Switch in its place. It can be
	// repeated after any interruption. Observation.Switched shows that it is complete.
	TaskSwitch TaskKind = "switch"
	// TaskUpgrade takes the step of a major upgrade that Task.Upgrade names. No server may run.
	TaskUpgrade TaskKind = "upgrade"
)

// Revision counts the additions to the tasks, so that an implementation which was written for an
// earlier release keeps working. Its zero value stands for the tasks of 0.3.0.
type Revision int

// Revision1 adds TaskSkipArchive, TaskMark, TaskCheckName, Task.StopTimeout and Task.StallTimeout,
// and a deadline for TaskFollow and TaskOpen.
const Revision1 Revision = 1

// Revision2 adds TaskSwitch and TaskUpgrade.
const Revision2 Revision = 2

// Task is one operation on the server.
type Task struct {
	Kind      TaskKind
	Upstream  *Upstream `json:",omitempty"`
	AsPrimary bool      `json:",omitempty"` // start: writable
	// Closed (start) admits only standbys and the agent until TaskOpen or TaskFollow, if the agent
	// manages pg_hba.conf.
	Closed bool     `json:",omitempty"`
	Stop   StopMode `json:",omitempty"`
	// Checkpoint (stop) runs a checkpoint first, while clients still work.
	//
	// Deprecated: the node runs TaskCheckpoint before the stop, so that its rules go on meanwhile.
	Checkpoint bool `json:",omitempty"`
	// Leftovers (stop) ends only the orphans of a dead postmaster. The task fails if a server was
	// started in the meantime.
	Leftovers bool `json:",omitempty"`
	// By is the deadline of a stop. The escalation (fast, immediate, SIGKILL) is spread over the
	// time until then. If it is zero, the stop may take as long as the server needs.
	By time.Time `json:",omitzero"`
	// Asked is when the task was ordered, on the same clock as By. The time left until By can be
	// computed from it without that clock.
	Asked time.Time `json:",omitzero"`
	// Receivers are the members whose WAL receivers a clean stop waits for. Patience limits that
	// wait once nothing else holds up the stop. Other replication clients that hold it up are
	// disconnected after half a second. If Patience is 0, the stop waits for all of them without a
	// timeout.
	Receivers []string      `json:",omitempty"`
	Patience  time.Duration `json:",omitempty"`
	Slots     []string      `json:",omitempty"` // promote, start as primary: physical slots to have at once
	// Copy (start as a standby) lists the logical slots to copy from Upstream, where PostgreSQL
	// does not copy them itself.
	Copy []string `json:",omitempty"`
	// CopySynced are failover slots among Copy that PostgreSQL has failed to synchronize. They are
	// copied too, and PostgreSQL then maintains those copies as its own.
	CopySynced []string `json:",omitempty"`
	// Timeline is the number that a promotion must take, 0 for the next one. Numbers between are
	// marked as used. For a lineage it is the one that End lies on, for a clone the leader's: a
	// source on an older one is not copied.
	Timeline Timeline `json:",omitempty"`
	// End is where the WAL of a server that is to be promoted was last seen to end, 0: unknown. If
	// pg_wal holds the history of a timeline that begins beyond it, and none of its WAL, the server
	// targets a timeline which it has not reached: PostgreSQL would promote it with a history that
	// contradicts its WAL. The promotion is refused then, and so is the next one before a restart;
	// that restart removes the files.
	//
	// For a lineage it is where the WAL of a running standby without a stream ends; 0: do not check
	// whether the upstream has the WAL that follows.
	End LSN `json:",omitempty"`
	// Lineage is that of the member that leads: for an archive task, a rewind and a wipe, and for a
	// start that only precedes a rewind. Such a server removes no WAL.
	Lineage *Lineage `json:",omitempty"`
	Rename  bool     `json:",omitempty"` // wipe: keep the old directory beside, as NAME.failed
	// Methods are the ways to make a clone, in place of Settings.ReplicaMethods. Without an
	// Upstream only the methods that need none are tried.
	Methods []ReplicaMethod `json:",omitempty"`
	// SystemID identifies the cluster that a clone must belong to, because a method may restore
	// another cluster's backup. It is empty if unknown.
	SystemID string `json:",omitempty"`
	// ArchiveEnd makes the first start of a former primary as a standby archive the WAL file with
	// its shutdown checkpoint. A cluster that takes over through the archive would otherwise fork
	// before that record. A stop with it asks the same of the next start.
	ArchiveEnd bool `json:",omitempty"`
	// KeepAside lets TaskArchive put the files in a folder outside of the data directory, and end
	// at once: they are archived in the background. A stop with it does not wait for the archiver.
	// Both wait as usual if the files cannot be kept, as for lack of space.
	KeepAside bool `json:",omitempty"`
	// FromStandby lets a rewind use an Upstream that is in recovery, as all servers of a standby
	// cluster are.
	FromStandby bool `json:",omitempty"`
	// Heirs are the possible successors among Receivers. If one of them has all WAL so far, the
	// stop does not wait for another member that makes no progress.
	Heirs []string `json:",omitempty"`
	// Grace is how much longer than Patience a stop waits, after its last checkpoint, for Receivers
	// that still take WAL. It is set for a hand-over, which may take as long again to shorten the
	// padding of its last WAL segment while clients work.
	Grace time.Duration `json:",omitempty"`
	// CopyFrom is the primary that has the slots of Copy, for a standby that may stream from
	// another standby. PostgreSQL copies nothing there, so failover slots are taken over too.
	CopyFrom *Upstream `json:",omitempty"`
	// Newest (start as a standby, follow) hides later timelines in the archive, unless the data are
	// on one. With 0 a standby that does not stream sees them all.
	Newest Timeline `json:",omitempty"`
	// Replaced is what TaskMark writes.
	Replaced *Replaced `json:",omitempty"`
	// OwnArchive is a restore_command that a rewind tries before that of the settings, which may
	// read another cluster's archive.
	OwnArchive string `json:",omitempty"`
	// Sender is the process id of the WAL sender to end. Receivers names its member.
	Sender int `json:",omitempty"`
	// Drain makes a stop report PhaseDrain as its last step before the signal.
	Drain bool `json:",omitempty"`
	// Synchronous (start as primary) says that elections rely on commits waiting for standbys. If
	// the server's files would not make them wait, it starts as with Closed, or not at all.
	Synchronous bool `json:",omitempty"`
	// StopTimeout and StallTimeout make a fast stop immediate while clients or workers are left:
	// that long after the signal, or when none of them has ended for that long. 0 is no limit.
	// Neither applies to checkpoints.
	StopTimeout  time.Duration `json:",omitempty"`
	StallTimeout time.Duration `json:",omitempty"`
	// CheckpointStall fails TaskCheckpoint, and makes a fast stop immediate, when the checkpointer
	// has done nothing for that long. 0 is no limit.
	CheckpointStall time.Duration `json:",omitempty"`
	// SkipArchiveAfter lets a promotion go on without the archive, once restore_command has taken
	// that long for one file. If it is 0 the promotion waits, as the archive may have commits that
	// the server lacks.
	SkipArchiveAfter time.Duration `json:",omitempty"`
	// HasAllWAL (promote) says that the former primary has stopped, and that the server has its WAL
	// to the end. So the archive is not asked for the segment with End.
	HasAllWAL bool `json:",omitempty"`
	// LostLeader (promote) names the former leader, if it has not stopped in order. Its WAL may be
	// missing from the archive.
	LostLeader string `json:",omitempty"`
	// RenewRoles (promote) then gives the agent's roles their present passwords. The data from
	// before a restore or an upgrade may have older ones, with which no standby could connect.
	RenewRoles bool `json:",omitempty"`
	// Members (find member) are those that the store shows now, this one included.
	Members []Upstream `json:",omitempty"`
	// WithoutArchive keeps a slow archive out of a planned downtime. A stop does not wait for the
	// archiver, and leaves its files in pg_wal. A standby that is started with it does not run
	// restore_command until TaskFollow. One with an Upstream also runs it when it is promoted.
	WithoutArchive bool `json:",omitempty"`
	// ArchiveAtPromotion lets a standby without an Upstream do so too.
	ArchiveAtPromotion bool `json:",omitempty"`
	// PrimaryLost (stop) says that this standby's primary no longer responds. The observations
	// report it until the next start, also to another agent.
	PrimaryLost bool `json:",omitempty"`
	// Switch is what TaskSwitch switches to.
	Switch *DataSwitch `json:",omitempty"`
	// Upgrade is what TaskUpgrade does.
	Upgrade *UpgradeTask `json:",omitempty"`
}

// DataSwitch names the data that replace a member's: the copy that was prepared for a restore, or
// the data that an earlier restore has put aside. Without them the data directory is left empty.
type DataSwitch struct {
	ID string
	// Undoes is the ID of that earlier restore. Data from before UndoneTimeline have missed it, and
	// stay in place.
	Undoes         string   `json:",omitempty"`
	UndoneTimeline Timeline `json:",omitempty"`
	// NeedsData makes the task fail, and change nothing, if the member does not have those data.
	NeedsData bool `json:",omitempty"`
}

// Upstream is a server to clone, stream or rewind from.
type Upstream struct {
	Name string // member name
	Host string
	Port int
	Slot string // physical slot on it that is ours, "" for none
	// Primary restricts streaming to the time in which the upstream is a primary
	// (target_session_attrs=primary). A former leader that came back as a standby may be on another
	// branch with the same timeline number, and a node that still points at it may not know.
	Primary bool `json:",omitempty"`
	// NoStream means that the standby follows this server but gets its WAL only from the archive
	// (tag nostream). Clones, rewinds and lineages work as usual.
	NoStream bool `json:",omitempty"`
	// Application is the application_name to stream under, if it is not the member's name.
	Application string `json:",omitempty"`
}

// StopMode is the shutdown mode that a stop tries first.
type StopMode string

// Stop modes, as of pg_ctl.
const (
	StopFast      StopMode = "fast"
	StopImmediate StopMode = "immediate"
)

// Phase is a milestone of a running task.
type Phase struct {
	Name PhaseName
	LSN  LSN    `json:",omitempty"` // PhaseShutDown: the end of the shutdown checkpoint record (safety 7.1)
	Text string `json:",omitempty"` // progress for people: "base backup: 1.2 of 3.4 GB, 85 MB/s, 27 s left"
	// Progress is the same as numbers, where a clone or a rewind knows them.
	Progress *Progress `json:",omitempty"`
	Padding  LSN       `json:",omitempty"` // PhaseShutDown: see Control.Padding
}

// PhaseName names a milestone.
type PhaseName string

// Milestones. After one that is marked (*), the task can no longer be cancelled. After
// PhaseShutDown a cancellation ends the server without waiting for its WAL senders and archiver.
const (
	PhaseProgress  PhaseName = "progress"  // Text says how far
	PhaseSignalled PhaseName = "signalled" // (*) stop, promote: the signal was sent
	// PhaseShutDown (stop) means that pg_control says shut down. WAL senders and the archiver may
	// still be working.
	PhaseShutDown PhaseName = "shut down"
	PhaseStarting PhaseName = "starting" // the postmaster runs and does not accept yet
	PhaseReady    PhaseName = "ready"    // promote, start: clients may write or read
	// PhaseDrain (stop) means that only the signal is left. The call that reports it returns when
	// routers have finished their transactions, or the task is cancelled.
	PhaseDrain PhaseName = "drain"
	// PhaseRestoring (bootstrap) means that the user's method fills the data directory, and
	// PhaseReplaying that the server starts on its data.
	PhaseRestoring PhaseName = "restoring"
	PhaseReplaying PhaseName = "replaying"
	// PhaseChecking (wipe) means that nothing is discarded yet, and PhaseChecked that the clone
	// which follows has no known obstacle.
	PhaseChecking PhaseName = "checking"
	PhaseChecked  PhaseName = "checked"
	// PhaseCopied (rewind) means that the rest of the task does not need its source.
	PhaseCopied PhaseName = "copied"
)

// Outcome is what a finished task reports besides success.
type Outcome struct {
	SystemID string   `json:",omitempty"` // bootstrap
	Lineage  *Lineage `json:",omitempty"` // lineage
	Clean    bool     `json:",omitempty"` // stop: the control file says shut down (in recovery), not crashed
	End      LSN      `json:",omitempty"` // stop: end of the shutdown checkpoint record, if Clean and it was a primary
	Padding  LSN      `json:",omitempty"` // stop: see Control.Padding
	Crash    *Crash   `json:",omitempty"` // stop: of a primary that has crashed; nil: it recovers in place
	// Member (find member) is the one that has answered; nil if none has.
	Member *Upstream `json:",omitempty"`
}

// Lineage is what an upstream reports about itself over the replication protocol.
type Lineage struct {
	SystemID   string
	Timeline   Timeline
	InRecovery bool
	LSN        LSN
	History    History
	Gone       bool `json:",omitempty"` // it has removed WAL that a standby at Task.End needs
	// RestartAt is a switch of History that the running local standby passes safely only after a
	// restart, because it has an unfinished record there. It is 0 if there is none.
	RestartAt LSN `json:",omitempty"`
}
