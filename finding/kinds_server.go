package finding

// Kinds about a server, its disks and its archive. [Catalog] describes each.
const (
	DiskFull         Kind = "disk-full"
	DiskReadOnly     Kind = "disk-read-only"
	DiskFails        Kind = "disk-fails"
	DiskHangs        Kind = "disk-hangs"
	ServerHangs      Kind = "server-hangs"
	NoNewSessions    Kind = "no-new-sessions"
	SessionsFail     Kind = "sessions-fail"
	ConnectionsFull  Kind = "connections-full"
	ArchiveFails     Kind = "archive-fails"
	ChecksumFailures Kind = "checksum-failures"
	ReplayPaused     Kind = "replay-paused"
	LogGone          Kind = "log-gone"
	SlotLost         Kind = "slot-lost"
	CommitsBlocked   Kind = "commits-blocked"
	ArchiveForked    Kind = "archive-forked"
	ArchiveBacklog   Kind = "archive-backlog"
	ArchiveGap       Kind = "archive-gap"
	RestoreFails     Kind = "restore-fails"
	RestoreHangs     Kind = "restore-hangs"
	OutOfFiles       Kind = "out-of-files"
	VersionUntested  Kind = "version-untested"
)

var serverEntries = []Entry{
	{
		VersionUntested, Warning,
		"The server's major version is newer than those that this release of tanist was tested with.",
		"upgrade tanist; until then, try switchovers and failovers on a cluster without real data",
	},
	{
		DiskFull, Critical,
		"A disk of the server has no room for another WAL file.",
		"free or add space, but never delete files in pg_wal",
	},
	{
		DiskReadOnly, Critical,
		"A file system of the server is read-only.",
		"read the kernel's log, repair the file system, and mount it writable",
	},
	{
		DiskFails, Critical,
		"A write to a disk of the server fails.",
		"check the permissions and the kernel's log",
	},
	{
		DiskHangs, Critical,
		"A write to a disk of the server does not return.",
		"check the storage and the path to it",
	},
	{
		ServerHangs, Critical,
		"The postmaster answers no new client.",
		"check whether it is stopped by a signal, or short of CPU or memory",
	},
	{
		NoNewSessions, Critical,
		"The server lacks a process or other resource for a new client, or logins hang.",
		"check the machine's memory and its limits; for logins that hang, look for locks on system catalogs",
	},
	{
		SessionsFail, Critical,
		"A system error or an internal error ends each new session. Open sessions may still work.",
		"restart the server; if files in /dev/shm were removed, set RemoveIPC=no in logind.conf",
	},
	{
		ConnectionsFull, Critical,
		"All connections are in use, so ordinary clients are refused.",
		"end idle sessions, use a pooler, or raise max_connections",
	},
	{
		ArchiveFails, Warning,
		"WAL is not archived, and accumulates in pg_wal.",
		"repair archive_command; the server's log has its output",
	},
	{
		ChecksumFailures, Critical,
		"Pages on the disk are damaged.",
		"switch over to a sound member, check the disk, and copy this one again with tanistctl reinit",
	},
	{
		ReplayPaused, Warning,
		"A standby receives WAL, but does not replay it.",
		"resume it with SELECT pg_wal_replay_resume()",
	},
	{
		LogGone, Warning,
		"A standby needs WAL that its upstream no longer has.",
		"provide the WAL by restore_command, or copy the member again with tanistctl reinit",
	},
	{
		SlotLost, Warning,
		"A replication slot has lost WAL that its consumer needs.",
		"drop the slot, and let its consumer start over",
	},
	{
		CommitsBlocked, Critical,
		"Commits wait, because too few synchronous standbys confirm them.",
		"start a standby, or repair its link",
	},
	{
		ArchiveForked, Critical,
		"A standby leader cannot follow its archive's newest timeline.",
		"copy the standby cluster again from a backup of that timeline",
	},
	{
		ArchiveBacklog, Warning,
		"WAL that a former primary has kept aside is not archived.",
		"repair archive_command; the agent keeps trying",
	},
	{
		ArchiveGap, Warning,
		"Since a promotion, a restore from an older backup may stop early and without an error. " +
			"The agent cannot see a new base backup: this ends after a week, or when the agent is restarted.",
		"take a new base backup",
	},
	{
		RestoreFails, Warning,
		"restore_command has an error, and no other source has the WAL.",
		"repair restore_command; the server's log has its output",
	},
	{
		RestoreHangs, Warning,
		"restore_command has taken more than 10 s for one file. A start, a stream or a promotion waits for it.",
		"repair the archive, and give the command a time limit",
	},
	{
		OutOfFiles, Critical,
		"The agent cannot open another file or connection, so it may be unable to start or promote its server.",
		"look for what holds them in /proc/PID/fd, and raise LimitNOFILE or the system's fs.file-max",
	},
}
