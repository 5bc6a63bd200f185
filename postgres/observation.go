package postgres

import "time"

// Observation is one time-limited snapshot of the local server: the data directory, the process,
// and one SQL round trip. A part that could not be seen is nil (a typed absence), never a zero
// value that looks like a fact.
type Observation struct {
	// Revision says which tasks the implementation knows. It gets no others.
	Revision Revision `json:",omitempty"`

	DataDir DataDir
	// ReadTimedOut means that DataDir is unreadable only because the read has not ended. No fact
	// from a file is set then, and its absence proves nothing.
	ReadTimedOut bool `json:",omitempty"`
	// DirID identifies the data directory on this machine, until its next boot. A copy has another,
	// also in a clone of the machine. It is empty if unknown.
	DirID string `json:",omitempty"`
	// Unfinished is the task that left the directory unfinished: bootstrap, clone, rewind or wipe.
	Unfinished TaskKind    `json:",omitempty"`
	Problem    string      `json:",omitempty"` // why DataDir is foreign or unreadable, for people
	Control    *Control    `json:",omitempty"` // pg_control; nil: no data directory, or unreadable
	Standby    bool        // standby.signal exists: the next start will not accept writes by itself
	Postmaster *Postmaster `json:",omitempty"` // nil: no postmaster runs on this data directory
	// PromotionAsked means that this run of the agent, or an earlier one, requested the promotion
	// of this postmaster.
	PromotionAsked bool      `json:",omitempty"`
	SQL            *SQLFacts `json:",omitempty"` // nil: the server did not answer in time
	SQLError       string    `json:",omitempty"` // why SQL is nil although a postmaster runs
	// Unopened takes the place of SQL for a standby that has replayed its WAL, and admits nobody
	// until more arrives. It is read from files and processes: it has the position and the
	// synchronous names, but no receiver and no slots.
	Unopened *SQLFacts `json:",omitempty"`
	// Older is the age of SQL at the time of this observation. A slow server may be responding to
	// the query of an earlier observation.
	Older     time.Duration `json:",omitempty"`
	Accepting Accepting
	// Refused means that the server accepts clients, but not the agent: all connections are in use,
	// or pg_hba.conf or the password keep it out. SQL is then nil, and Control gives the server's
	// role.
	Refused bool `json:",omitempty"`
	// LockedOut is why the agent's last new session was refused, for each route; "" if it was not
	// refused. An existing session may still work.
	LockedOut string `json:",omitempty"`
	// CatalogLocked means that a maintenance command has long waited for a synchronous standby, or
	// behind a commit that does, and that the agent's own query or login has been blocked as long.
	CatalogLocked bool `json:",omitempty"`
	// DroppedRecord is where a primary's timeline begins, if its promotion has dropped an
	// unfinished record there that lies within one segment. It is 0 once the new WAL has passed it.
	DroppedRecord LSN `json:",omitempty"`
	// LoginAge is how long ago the agent last opened a new session. It is 0 if that is unknown, or
	// if a later attempt has failed.
	LoginAge time.Duration `json:",omitempty"`
	// DiskProbeAge is how long ago the last completed test of the disks began. It grows while a
	// disk hangs, long before Ails says so. It is 0 if no server runs, or no disk is tested.
	DiskProbeAge time.Duration `json:",omitempty"`
	// Closed means that the cluster was bootstrapped and never opened, so no ordinary client can
	// log in. It also applies to a stopped server.
	Closed bool `json:",omitempty"`
	// Held means that ordinary clients are kept out, and standbys may stream: see Task.Closed.
	Held           bool                 `json:",omitempty"`
	PendingRestart map[string][2]string `json:",omitempty"` // setting: running value, wanted value
	// PendingUnknown means that the server responds, but that PendingRestart could not be queried
	// since its start or the last change of its settings.
	PendingUnknown bool `json:",omitempty"`
	// Lacks are settings of a running standby that are smaller than those of the server whose WAL
	// it replays: its own value, and the least that it needs. PostgreSQL pauses the replay there,
	// and promotes it only after a restart.
	Lacks   map[string][2]int `json:",omitempty"`
	History History           `json:",omitempty"` // of Control's timeline, from its history file; empty on timeline 1
	// Target has Timeline and History of the newest history file of a standby or of a promoted
	// server, if that is newer than Control's timeline: the control file follows a switch only at
	// the next restartpoint or checkpoint.
	Target *Lineage `json:",omitempty"`

	// NeverConsistent means that the data directory is a copy (base backup or pg_rewind) whose
	// recovery has not reached consistency yet. If the end of its WAL is missing, it reaches
	// consistency only when an upstream sends that WAL.
	NeverConsistent bool `json:",omitempty"`

	// FailoverSlots means that the data directory has logical slots with the flag failover from
	// which a standby would decode. It is not looked for on an open standby.
	FailoverSlots bool `json:",omitempty"`

	// Stopping says that the postmaster has been told to shut down, by anybody.
	Stopping bool `json:",omitempty"`

	// Stored is how far the WAL in pg_wal reaches, while no server runs. It is zero if unknown.
	Stored Position `json:",omitzero"`
	// LastRecordEnd is a primary's Stored without the pages of an unfinished record; 0 if unknown.
	LastRecordEnd LSN `json:",omitempty"`
	// Restored means that the data directory is a backup or a clone on which no server has started.
	Restored bool `json:",omitempty"`
	// Replaced is the mark that TaskMark or a clone has left; nil if there is none.
	Replaced *Replaced `json:",omitempty"`

	// Switched is the ID of the last TaskSwitch that was completed.
	Switched string `json:",omitempty"`

	// Upgrade is what a major upgrade has made beside the data directory, or nil. It is nil again
	// once the new directory has become the data directory.
	Upgrade *StagedUpgrade `json:",omitempty"`

	// NameTaken means that TaskCheckName has once found a name of this cluster in its source.
	NameTaken bool `json:",omitempty"`
	// KnowsMembers means that there is a record of other members for TaskFindMember.
	KnowsMembers bool `json:",omitempty"`

	// StoppedOutside says that no postmaster runs, and that the last one shut down as Exit.Outside
	// describes.
	StoppedOutside bool `json:",omitempty"`

	// PrimaryLost says that no postmaster runs, and that the last stop had Task.PrimaryLost.
	PrimaryLost bool `json:",omitempty"`

	// UpgradeBegun says that no postmaster runs, and that the last one was pg_upgrade's. That stays
	// so until the next start, however the upgrade has ended.
	UpgradeBegun bool `json:",omitempty"`

	// BootstrapPause says why no bootstrap should begin yet, after failed ones; "" if one may.
	BootstrapPause string `json:",omitempty"`

	// Forked says that a standby has found a newer timeline that it cannot follow, as it is past
	// the point where that one branches off.
	Forked bool `json:",omitempty"`

	// LeftOut are messages about settings that are not in force: rejected, or overridden.
	LeftOut []string `json:",omitempty"`
	// RejectedRules are the messages of LeftOut that concern pg_hba or pg_ident.
	RejectedRules []string `json:",omitempty"`
	// ConfigureAgain asks for another Configure: the last one could not check some settings.
	ConfigureAgain bool `json:",omitempty"`

	// EarlyCommits lists the scopes in which synchronous_commit is lowered, as far as they can be
	// observed. Their commits are acknowledged before a synchronous standby has them. It is not
	// queried on a server without synchronous standbys.
	EarlyCommits []string `json:",omitempty"`

	// LogRoom is how many bytes are free on the disk of pg_wal; nil: unknown.
	LogRoom *int64 `json:",omitempty"`

	// Ails lists the health problems of the server and its disks. The server may still be running.
	Ails []Ailment `json:",omitempty"`

	// Unarchived is the number of WAL files that wait for the archive while the server is down or a
	// standby. A primary archives them itself.
	Unarchived int `json:",omitempty"`
	// KeptAside describes the WAL files that wait for the archive outside the data directory. It is
	// empty if there are none.
	KeptAside string `json:",omitempty"`
}

// DataDir is the condition of the data directory.
type DataDir string

// Conditions of a data directory.
const (
	DataDirEmpty      DataDir = "empty"      // absent or empty: may be filled
	DataDirReady      DataDir = "ready"      // a cluster that may be started
	DataDirUnfinished DataDir = "unfinished" // a clone, rewind or wipe was interrupted: never start it (safety 13)
	DataDirForeign    DataDir = "foreign"    // not empty and not PostgreSQL's, other major version, or other owner
	DataDirUnreadable DataDir = "unreadable" // the disk does not answer, or permission is missing
)

// Accepting reports whether the postmaster accepts connections (like pg_isready).
type Accepting string

// Answers of the postmaster to a connection attempt.
const (
	AcceptingNo       Accepting = ""         // no postmaster, or no answer
	AcceptingStarting Accepting = "starting" // it answers that it is starting up or shutting down
	AcceptingYes      Accepting = "yes"
)

// Postmaster identifies one run of the server.
type Postmaster struct {
	PID   int
	Start uint64 // start time of the process in clock ticks since boot: with PID unique on this boot
}

// SQLFacts is what one SQL round trip returned.
type SQLFacts struct {
	InRecovery bool
	Timeline   Timeline // of the WAL being written (primary) or replayed or received (standby)
	Flush      LSN      `json:",omitempty"` // primary: flushed WAL
	// Received is the WAL that a standby has received and flushed. After a restart it is at the
	// start of a segment.
	Received     LSN        `json:",omitempty"`
	Replayed     LSN        `json:",omitempty"` // standby
	LatestEnd    LSN        `json:",omitempty"` // standby: the sender's position as last reported to the receiver
	ReplayedAt   *time.Time `json:",omitempty"` // commit time of the last replayed transaction
	ReplayPaused bool       `json:",omitempty"`
	// ReplayBlocked means that a standby's replay waits for a query that conflicts with it.
	ReplayBlocked bool `json:",omitempty"`
	// ReplayAtSwitch means that a standby has received WAL of a new timeline, and has replayed only
	// up to its beginning. If that lasts, the replay waits for the rest of an unfinished record.
	// In Observation.Unopened it means that the files do not rule this out.
	ReplayAtSwitch bool `json:",omitempty"`
	// AwaitsWAL means that a standby has replayed all its WAL and waits for more.
	AwaitsWAL bool      `json:",omitempty"`
	Receiver  *Receiver `json:",omitempty"` // nil: no WAL receiver
	Senders   []Sender  `json:",omitempty"`
	Slots     []Slot    `json:",omitempty"`
	// Restores means that restore_command is set: a standby without a stream reads the archive.
	Restores                bool      `json:",omitempty"`
	ServerVersion           int       // as in server_version_num: 150018
	StartedAt               time.Time // pg_postmaster_start_time()
	SynchronousStandbyNames string    `json:",omitempty"` // of a standby as of a primary
	// SyncSettled means that the checkpointer and the WAL senders that count for synchronous
	// commits were idle. So each of them uses a value of synchronous_standby_names that was
	// reloaded earlier.
	SyncSettled bool `json:",omitempty"`
	CommitsWait bool `json:",omitempty"` // a commit waits for a synchronous standby
	// OldestCommit identifies the oldest transaction whose commit waits; empty if there is none.
	OldestCommit string `json:",omitempty"`
	Health       Health

	// Stored is how far a standby's pg_wal reaches beyond Replayed, as long as it has no receive
	// position: after a restart it has none until it has replayed its own WAL.
	Stored LSN `json:",omitempty"`
	// LowerBound means that the standby may have more WAL than Position reports, or a newer
	// timeline.
	LowerBound bool `json:",omitempty"`
	// UpstreamChanged means that a standby has no WAL receiver, and that its primary_conninfo or
	// primary_slot_name was changed outside the agent.
	UpstreamChanged bool `json:",omitempty"`
	// NoStandbySlots means that synchronized_standby_slots is empty on a primary of PostgreSQL 17
	// or later, so its failover slots wait for no standby.
	NoStandbySlots bool `json:",omitempty"`
	// PendingCopies are the failover slots that a standby has begun to synchronize, and cannot keep
	// until the slot on the primary has advanced. They are temporary, and not in Slots.
	PendingCopies []string `json:",omitempty"`
}

// Health holds a server's counters that indicate problems.
type Health struct {
	Clients, Room int // client sessions, and the limit for ordinary clients
	// ArchiveFailed is the file on which archive_command failed since the server's start, if none
	// was archived since.
	ArchiveFailed string `json:",omitempty"`
	BadPages      int    `json:",omitempty"` // pages that were read with a wrong checksum
}

// Receiver is the standby's WAL receiver.
type Receiver struct {
	Status   string // "streaming", …
	Timeline Timeline
	Host     string
	Port     int
	Slot     string
	// Silent says that it waits for its sender, and has had no message for two seconds. That is
	// normal while the upstream writes nothing.
	Silent bool `json:",omitempty"`
}

// Sender is one row of pg_stat_replication.
type Sender struct {
	User, Application, ClientAddr, State, SyncState string
	SyncPriority                                    int
	Flush, Replay                                   LSN

	PID int `json:",omitempty"` // 0: unknown
}

// Slot is one row of pg_replication_slots.
type Slot struct {
	Name       string
	Physical   bool
	Active     bool
	RestartLSN LSN
	// WALStatus is "reserved", "extended" (the slot keeps more than max_wal_size), "unreserved"
	// (its WAL may be removed at any time) or "lost".
	WALStatus string `json:",omitempty"`
	Ours      bool   `json:",omitempty"` // it was made here for a member
	Named     bool   `json:",omitempty"` // it was made here because the configuration names it
	Database  string `json:",omitempty"` // of a logical slot
	Plugin    string `json:",omitempty"` // of a logical slot
	Synced    bool   `json:",omitempty"` // PostgreSQL itself has copied it from a primary
	Failover  bool   `json:",omitempty"` // logical: standbys may copy it (PostgreSQL 17)
	Confirmed LSN    `json:",omitempty"` // logical: the position that its consumer has confirmed
	// Left is how many more bytes of WAL can be written before PostgreSQL invalidates the slot. It
	// is nil if there is no limit.
	Left      *int64 `json:",omitempty"`
	HoldsRows bool   `json:",omitempty"` // it keeps old versions of rows from being removed (xmin)
	TwoPhase  bool   `json:",omitempty"` // logical: it sends a transaction when that is prepared
	// Idle says that it has been unused for over a quarter of idle_replication_slot_timeout
	// (PostgreSQL 18), at the end of which it is invalidated.
	Idle bool `json:",omitempty"`
}

// Lost reports whether PostgreSQL has invalidated the slot: no client can stream from it any more.
func (s Slot) Lost() bool { return s.WALStatus == "lost" }

// Slot returns the slot with that name, or nil.
func (f *SQLFacts) Slot(name string) *Slot {
	for i := range f.Slots {
		if f.Slots[i].Name == name {
			return &f.Slots[i]
		}
	}
	return nil
}

// Position is how far this server's WAL reaches: for a standby the largest of received, stored
// and replayed (safety 3.2). See LowerBound.
func (f SQLFacts) Position() Position {
	if !f.InRecovery {
		return Position{f.Timeline, f.Flush}
	}
	return Position{f.Timeline, max(f.Received, f.Stored, f.Replayed)}
}

// Replication is where a standby gets its WAL from, in Patroni's words: "streaming", or "in archive
// recovery" if it reads an archive because it has no stream. It is "" for a primary, and for a
// standby that has neither.
func (f SQLFacts) Replication() string {
	switch {
	case !f.InRecovery:
		return ""
	case f.Receiver != nil && f.Receiver.Status == "streaming":
		return "streaming"
	case f.Restores:
		return "in archive recovery"
	}
	return ""
}

// Exit is the end of a postmaster.
type Exit struct {
	Postmaster Postmaster
	Status     string // how it ended, if we were its parent: "exit status 1", "signal: killed"
	Problem    string // its last log lines, if it ended by itself with an error
	Outside    bool   `json:",omitempty"` // it shut down at an outside request, such as pg_ctl stop
}
