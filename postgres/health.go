package postgres

// Ailment is a health problem of a server or its disks, such as a full disk or an archive_command
// that fails. The server may still be running. The driver reports each problem in
// [Observation].Ails for as long as it lasts, and the rules decide whether to act on it.
type Ailment struct {
	Kind  AilmentKind `json:"kind"`
	Cause string      `json:"cause"` // human-readable; it stays the same while nothing changes
}

// AilmentKind names a kind of health problem. The names appear in metrics, and never change.
type AilmentKind string

// The kinds of health problem.
const (
	DiskFull        AilmentKind = "disk-full"         // there is no room for another WAL file
	DiskReadOnly    AilmentKind = "disk-read-only"    // the file system is read-only
	DiskFails       AilmentKind = "disk-fails"        // a write fails for another reason
	DiskHangs       AilmentKind = "disk-hangs"        // a write hangs, or a process that was killed
	VolumeMissing   AilmentKind = "volume-missing"    // a tablespace or pg_wal is gone, or was for a while
	TablespaceFull  AilmentKind = "tablespace-full"   // the tables in a tablespace cannot grow
	ServerHangs     AilmentKind = "server-hangs"      // the postmaster answers no new client
	NoNewSessions   AilmentKind = "no-new-sessions"   // it lacks a process or other resource for a new client
	SessionsFail    AilmentKind = "sessions-fail"     // a defect of this server ends each new session
	ConnectionsFull AilmentKind = "connections-full"  // ordinary clients are refused
	ArchiveFails    AilmentKind = "archive-fails"     // WAL is not archived and accumulates
	ChecksumFailed  AilmentKind = "checksum-failures" // pages on the disk are damaged
	ReplayPaused    AilmentKind = "replay-paused"     // a standby receives WAL but does not replay it
	LogGone         AilmentKind = "log-gone"          // a standby needs WAL that its upstream no longer has
	SlotLost        AilmentKind = "slot-lost"         // the consumer of a replication slot must be reinitialized
	CommitsBlocked  AilmentKind = "commits-blocked"   // too few synchronous standbys confirm commits
	ArchiveForked   AilmentKind = "archive-forked"    // a standby leader cannot follow its archive's newest timeline
	ArchiveBacklog  AilmentKind = "archive-backlog"   // WAL that a former primary has kept aside is not archived
	ArchiveGap      AilmentKind = "archive-gap"       // a restore from an older backup may stop early
	RestoreFails    AilmentKind = "restore-fails"     // restore_command has an error, and no other source has the WAL
	RestoreHangs    AilmentKind = "restore-hangs"     // restore_command does not return
	StandbyUnopened AilmentKind = "standby-unopened"  // a standby needs more WAL to admit clients
	OutOfFiles      AilmentKind = "out-of-files"      // the agent cannot open another file
	AddressUnbound  AilmentKind = "address-unbound"   // the server does not listen on a configured address
	LocaleMissing   AilmentKind = "locale-missing"    // the host lacks the locale of a database
	CrashLoop       AilmentKind = "crash-loop"        // the server has crashed several times in a short period
	LeftoverFiles   AilmentKind = "leftover-files"    // a crash has left files whose numbers will be reused
	CatalogLock     AilmentKind = "catalog-lock"      // a waiting maintenance command may block logins

	ReloadsIgnored    AilmentKind = "reloads-ignored"     // a standby's configuration files have an error
	PrePromoteMissing AilmentKind = "pre-promote-missing" // a standby cannot run pre_promote
)

// Disk reports whether k is a disk problem. Such a server cannot be promoted and should not lead.
func (k AilmentKind) Disk() bool {
	return k == DiskFull || k == DiskReadOnly || k == DiskFails || k == DiskHangs || k == VolumeMissing
}
