package catalog

var serverEntries = []Entry{{
	Kind: "version-untested", Severity: warning,
	Meaning: "The server's major version is newer than those that this release of tanist was tested with.",
	Remedy:  "upgrade tanist; until then, try switchovers and failovers on a cluster without real data",
}, {
	Kind: "disk-full", Severity: critical, Obstacle: Disk,
	Meaning: "A disk of the server has no space for another WAL file.",
	Remedy:  "free or add space, but never delete files in pg_wal",
}, {
	Kind: "tablespace-full", Severity: critical,
	Meaning: "The volume of a tablespace has less than 16 MB free. The agent does not fail over, because the same " +
		"tables would usually fill the next primary's volume too.",
	Remedy: "free or add space, or switch over to a standby that has more",
}, {
	Kind: "disk-read-only", Severity: critical, Obstacle: Disk,
	Meaning: "A file system of the server is read-only.",
	Remedy:  "read the kernel's log, repair the file system, and mount it writable",
}, {
	Kind: "disk-fails", Severity: critical, Obstacle: Disk,
	Meaning: "A write to a disk of the server fails.",
	Remedy:  "check the permissions and the kernel's log",
}, {
	Kind: "disk-hangs", Severity: critical, Obstacle: Disk,
	Meaning: "A write to a disk of the server hangs.",
	Remedy:  "check the storage, and the host's connection to it",
}, {
	Kind: "start-fails", Severity: warning, Patient: true, QuotesStep: true,
	Meaning: "The last start of a member's server has failed.",
	Remedy:  "fix the cause; the agent tries again",
	Follows: []Link{{SameMember, []string{
		"data-unusable", "disk-full", "disk-fails", "disk-read-only", "volume-missing", "tablespace-full",
	}}},
}, {
	Kind: "volume-missing", Severity: critical, Obstacle: Disk,
	Meaning: "The directory of a tablespace or of `pg_wal` is missing, for example because its volume is not " +
		"mounted. Or a tablespace's directory was replaced while the server was running.",
	Remedy: "mount the volume; if it is lost or was replaced, reinitialize the member",
}, {
	Kind: "server-hangs", Severity: critical, Obstacle: NoSessions,
	Meaning: "The postmaster does not respond to new connections.",
	Remedy:  "check whether it was suspended by a signal (SIGSTOP), or is short of CPU or memory",
}, {
	Kind: "address-unbound", Severity: warning,
	Meaning: "PostgreSQL does not listen on an address in postgresql.listen, usually because the address or its " +
		"DNS name appeared after the server had started. Clients that use this address cannot connect.",
	Remedy: "restart the server with tanistctl restart",
}, {
	Kind: "no-new-sessions", Severity: critical, Obstacle: NoSessions,
	Meaning: "The server cannot get a process or another resource for a new connection, or connection attempts hang.",
	Remedy:  "check the machine's memory and its limits; if connections hang, look for locks on system catalogs",
}, {
	Kind: "sessions-fail", Severity: critical, Obstacle: NoSessions,
	Meaning: "Every new connection fails with a system error or an internal error. Existing sessions may still work.",
	Remedy:  "fix the cause, such as a full disk; if new connections still fail, restart the server",
}, {
	Kind: "locale-missing", Severity: critical, RestatedAs: "collations-differ",
	Meaning: "The locale of a database is not installed on a member's host, so PostgreSQL rejects all connections to " +
		"that database there. The member is the last choice for promotion and as a synchronous standby, but is still " +
		"promoted if it has the most WAL.",
	Remedy: "install the locale on NAME, and restart its PostgreSQL",
}, {
	Kind: "reloads-ignored", Severity: warning, RestatedAs: "start-would-fail",
	Meaning: "PostgreSQL on a standby ignores reloads, because one of its configuration files has an error. " +
		"Following a new primary needs a reload, and so does a promotion in synchronous mode. The member is " +
		"therefore the last choice for promotion and as a synchronous standby.",
	Remedy: "correct that file on NAME",
}, {
	Kind: "pre-promote-missing", Severity: warning, RestatedAs: "program-missing",
	Meaning: "A standby cannot run its `pre_promote` command, so its promotion would fail. It is the last choice for " +
		"promotion and as a synchronous standby.",
	Remedy: "install the program on NAME, executable for the agent's user",
}, {
	Kind: "crash-loop", Severity: critical,
	Meaning: "PostgreSQL has crashed at least 3 times in 10 minutes. Each crash disconnects all clients. The agent " +
		"does not fail over, because the cause may be a query that would crash the next primary too.",
	Remedy: "look for the cause in the PostgreSQL log and the kernel log, such as the OOM killer; " +
		"if the host of the primary is at fault, run tanistctl switchover",
}, {
	Kind: "leftover-files", Severity: warning,
	Meaning: "A primary has crashed while it created or rewrote a table, and PostgreSQL has left behind a data file " +
		"that no WAL record describes. While that member is a standby, a new table can get the same file number, and " +
		"the old rows then appear in that table. Never delete the file: after an OID wraparound, it may belong to a " +
		"table that is in use. The finding does not prevent a promotion of the member.",
	Remedy: "run tanistctl reinit --from-leader for NAME, after a switchover if it is the primary; if it is a " +
		"standby, do not promote it before that",
}, {
	Kind: "connections-full", Severity: critical, Obstacle: NoSessions,
	Meaning: "All connections are in use, so ordinary clients are refused.",
	Remedy:  "terminate idle sessions, use a pooler, or raise max_connections",
}, {
	Kind: "archive-fails", Severity: warning, OfArchive: true,
	Meaning: "WAL is not archived, and accumulates in pg_wal.",
	Remedy:  "fix archive_command or archive_library; the server's log has its output",
}, {
	Kind: "checksum-failures", Severity: critical,
	Meaning: "Data pages on the disk are corrupt.",
	Remedy:  "switch over to a healthy member, check the disk, and clone this member again with tanistctl reinit",
}, {
	Kind: "replay-paused", Severity: warning, Patient: true,
	Meaning: "A standby receives WAL, but does not replay it.",
	Remedy:  "resume it with SELECT pg_wal_replay_resume()",
	Message: "WAL replay was paused manually on NAME",
}, {
	Kind: "log-gone", Severity: warning,
	Meaning: "A standby cannot stream, because the server that it replicates from has already removed the WAL that " +
		"the standby needs next.",
	Remedy: "provide the WAL through restore_command, or clone the member again with tanistctl reinit; for a " +
		"standby leader, clone the source again as docs/standby-cluster.md describes",
}, {
	Kind: "slot-lost", Severity: warning,
	Meaning: "PostgreSQL has removed WAL that the consumer of a replication slot still needs, so the slot cannot be " +
		"used any more.",
	Remedy:  "drop the slot, and let its consumer start over",
	Follows: []Link{{NamesMember, []string{"log-gone", "member-gone"}}},
}, {
	Kind: "commits-blocked", Severity: critical, Obstacle: CommitsWait,
	Meaning: "Commits are blocked, because too few synchronous standbys acknowledge them.",
	Remedy:  "start a standby, or fix its network connection",
	Follows: []Link{{Always, []string{
		"replication-login-fails", "log-gone", "standby-stalled", "member-gone",
	}}},
}, {
	Kind: "catalog-lock", Severity: warning, Patient: true,
	Meaning: "Commits are waiting for a synchronous standby, including the commit of a maintenance command such as " +
		"VACUUM FULL, and some connection attempt or query is blocked. If that command has locked a system catalog, " +
		"no standby can connect, so the wait never ends. The agent terminates the command only when its own " +
		"connection attempt or query has been blocked for 10 s.",
	Remedy: "start a standby; if it cannot connect, send SIGTERM to that process, which makes the rows of its " +
		"transaction visible although no standby has them",
}, {
	Kind: "archive-forked", Severity: critical, OfArchive: true,
	Meaning: "The leader of a standby cluster has diverged from the newest timeline in its WAL archive, so it " +
		"receives no more changes.",
	Remedy: "rebuild the standby cluster from a backup of that timeline",
}, {
	Kind: "archive-backlog", Severity: warning, OfArchive: true,
	Meaning: "A former primary had WAL files that were not archived yet, and has saved them in a separate directory. " +
		"Its agent has not been able to archive them so far.",
	Remedy: "fix archive_command, and the agent keeps trying; if the archive refuses a .partial file because it " +
		"has one of that name, delete the file's .ready marker in DATADIR.unarchived, and move the file away",
}, {
	Kind: "archive-gap", Severity: warning, OfArchive: true,
	Meaning: "Some WAL from around a promotion may be missing from the archive. Point-in-time recovery (PITR) from " +
		"an older backup may then stop early without an error. The finding does not end when you take a new base " +
		"backup, because the agent cannot detect that. It ends after a week, or when the agent is restarted.",
	Remedy: "take a new base backup",
}, {
	Kind: "restore-fails", Severity: warning, OfArchive: true,
	Meaning: "restore_command fails, and no other source has the WAL.",
	Remedy:  "fix restore_command; the server's log has its output",
}, {
	Kind: "restore-hangs", Severity: warning,
	Meaning: "restore_command has taken more than 10 s for one file. Startup, streaming or a promotion is waiting " +
		"for it.",
	Remedy: "fix the archive, and give restore_command a timeout",
}, {
	Kind: "standby-unopened", Severity: warning, Patient: true,
	Meaning: "A standby accepts no connections until a transaction on the primary has ended. That transaction either " +
		"locks a system catalog, or had more than 64 subtransactions when the standby started. If the primary has " +
		"crashed during such a lock, the standby keeps the lock until all older prepared transactions have ended. " +
		"The standby can still take over when the leader is lost.",
	Remedy: "on the primary, end the oldest transactions (pg_stat_activity, pg_prepared_xacts), then run CHECKPOINT",
}, {
	Kind: "out-of-files", Severity: critical,
	Meaning: "The agent cannot open another file or connection, so it may be unable to start or promote its " +
		"server.",
	Remedy: "look in /proc/PID/fd for what holds the file descriptors, and raise LimitNOFILE or the system's " +
		"fs.file-max",
}}
