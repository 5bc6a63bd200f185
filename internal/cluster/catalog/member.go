package catalog

var memberEntries = []Entry{{
	Kind: "member-gone", Severity: warning, Patient: true,
	Meaning: "A member's key has disappeared from the DCS. The severity is info if the agent was stopped cleanly, " +
		"or after a day. The finding ends when the member returns or is removed, or after a week.",
	Remedy: "tanistctl explain NAME says what is known; start its agent, or run tanistctl remove-member NAME",
}, {
	Kind: "member-paused", Severity: warning,
	Meaning: "A member has been paused for over an hour, and is not eligible for promotion.",
	Remedy:  "tanistctl resume --member NAME",
}, {
	Kind: "name-shared", Severity: critical,
	Meaning: "Two agents use the same member name, and both write its member key in the DCS. The finding ends ten " +
		"minutes after the other agent's last write.",
	Remedy: "stop one of the two, or give it another name",
}, {
	Kind: "locked-out", Severity: warning, Patient: true,
	Meaning: "PostgreSQL rejects new connections from its own agent.",
	Remedy:  "correct pg_hba.conf or the password, or terminate sessions, before you restart the agent",
	Message: "the server of NAME rejects its agent's connections: ",
	Follows: []Link{{SameMember, []string{"connections-full"}}},
}, {
	Kind: "not-following", Severity: warning, Patient: true,
	Meaning: "A standby is not following the leader. Its queries see stale data, so /replica returns 503.",
	Remedy:  "tanistctl explain NAME shows what it is waiting for",
	Message: "NAME serves stale data: ",
	Follows: []Link{{SameMember, []string{
		"log-gone", "replication-login-fails", "restore-fails", "restore-hangs", "archive-forked",
		"former-data", "data-unusable", "copy-failed", "disk-full", "disk-fails", "disk-hangs",
		"disk-read-only", "volume-missing", "standby-unopened", "reinit-needed",
	}}},
}, {
	Kind: "reinit-needed", Severity: warning, Patient: true, QuotesStep: true,
	Meaning: "A standby cannot follow the leader, and its agent cannot repair that.",
	Remedy:  "the message names the cause, and the command that clones the member again",
	Follows: []Link{{SameMember, []string{"log-gone", "restore-hangs"}}},
}, {
	Kind: "closed-after-crash", Severity: critical, Obstacle: Closed,
	Meaning: "In synchronous mode, a primary that has crashed rejects client connections until a synchronous standby " +
		"has all of its WAL. No standby has caught up yet.",
	Remedy: "start or reinitialize a standby, or fail over to a synchronous one",
}, {
	Kind: "data-unusable", Severity: critical, Patient: true,
	Meaning: "The data directory cannot be read, or is not one that this PostgreSQL installation can use.",
	Remedy:  "check data_dir, its owner and the version of PostgreSQL",
}, {
	Kind: "copy-running", Severity: info, Patient: true, InStore: true, QuotesStep: true,
	Meaning: "The member is being cloned from another member, or restored from a backup.",
	Remedy:  "wait until it has finished",
	Message: "cloning NAME: ",
}, {
	Kind: "copy-starting", Severity: info, Patient: true, QuotesStep: true,
	Meaning: "A standby that was cloned or rewound is slow to reach a consistent state. That is normal if it has " +
		"much WAL to replay. If some of that WAL has been removed, the standby will never become consistent.",
	Remedy: "wait, unless PostgreSQL's log reports missing WAL",
}, {
	Kind: "copy-failed", Severity: warning, Patient: true,
	Meaning: "The last attempt to clone the member, to restore it from a backup, or to bootstrap the cluster " +
		"on it, has failed.",
	Remedy:  "fix the cause; the agent tries again",
	Message: "cloning NAME: ",
}, {
	Kind: "wal-not-archived", Severity: warning, Patient: true,
	Meaning: "Some WAL files of a former primary are missing from the archive. If these files are lost, the gap is " +
		"permanent, and point-in-time recovery (PITR) cannot cross it. The finding does not end when you take a new " +
		"base backup, because the agent cannot detect that. Its severity drops to info after a week, and it ends " +
		"when the agent is restarted.",
	Remedy: "if the files are waiting in a directory, fix archiving and keep that machine; otherwise take a new " +
		"base backup",
	Message: "WAL of NAME was not archived: ",
}, {
	Kind: "restart-pending", Severity: info, Patient: true, Shared: true,
	Meaning: "A setting takes effect only when the server is restarted.",
	Remedy:  "tanistctl config diff shows the values; then tanistctl restart --pending --rolling",
	Message: "a restart is pending",
}, {
	Kind: "unfenced", Severity: warning, RestatedAs: "unfenced",
	Meaning: "The member runs without a guard, so only a watchdog could stop its primary if the agent dies or " +
		"hangs. That can cause split brain.",
	Remedy: "run the agent without --unfenced",
	Message: "NAME is unfenced: if its agent dies or hangs, its server stays writable after another one is " +
		"promoted",
}, {
	Kind: "guard-may-be-late", Severity: warning, Shared: true,
	Meaning: "`ttl` is below 20, and the guard has no real-time priority. On an overloaded machine, the guard may " +
		"stop the primary only after another member was promoted, which is split brain. The severity is only info if " +
		"`ttl` is 5 or more.",
	Remedy: "allow the priority with LimitRTPRIO=1 in the unit, or --ulimit rtprio=1 for a container, and " +
		"restart the agent; or raise ttl",
}, {
	Kind: "watchdog-failed", Severity: warning, RestatedAs: "watchdog-missing",
	Meaning: "A member requires a watchdog and cannot arm it, so it is not eligible for promotion.",
	Remedy: "load the watchdog's driver, let the agent write to the device, and restart the agent if this " +
		"warning remains; or set watchdog.mode to automatic",
	Message: "NAME must have a watchdog and cannot arm it: it is not eligible for promotion",
}, {
	Kind: "watchdog-limited", Severity: info,
	Meaning: "The watchdog does not work as configured. Its timeout differs from the requested one, it cannot be " +
		"stopped, or the agent does not use it because its timeout would be too short.",
	Remedy: "check the watchdog's driver, ttl and watchdog.safety_margin",
}, {
	Kind: "no-address", Severity: warning,
	Meaning: "A member does not publish the address of its PostgreSQL server or of its REST API in the DCS, so the " +
		"other members cannot reach it.",
	Remedy: "set ConnURL and APIURL of the node",
}, {
	Kind: "clock-jumped", Severity: info, Patient: true,
	Meaning: "The machine's wall clock has jumped within the last hour. The leader lease and elections do not depend " +
		"on the wall clock.",
	Remedy: "if nobody has set the clock, look for a paused virtual machine",
}, {
	Kind: "unhealthy", Severity: warning,
	Meaning: "A member that runs a release before 0.3.0 reports a problem with its server or its disks.",
	Remedy:  "read its agent's log",
}, {
	Kind: "callback-failed", Severity: warning, Patient: true,
	Meaning: "The member's last callback failed. If it moves a service address, clients may not reach the primary.",
	Remedy: "the agent's log on NAME has its output; correct the cause, and restart that agent, because a " +
		"callback is not retried",
}, {
	Kind: "log-blocked", Severity: warning,
	Meaning: "Writing the agent's log has been blocked for 5 s, or fails. The agent continues without its log.",
	Remedy:  "check the process that reads its standard error, or the disk of log.dir",
}, {
	Kind: "more-findings", Severity: info,
	Meaning: "A member has more findings than fit into its key in the DCS.",
	Remedy:  "tanistctl explain NAME shows all of them",
}, {
	Kind: "data-replaced", Severity: info,
	Meaning: "The member is listed in `/sync` as a synchronous standby, but its data directory has since been " +
		"cloned, restored or rolled back, so it may be missing commits that it has confirmed. Until it has caught up " +
		"with a leader, it does not count in an election, and is not eligible for promotion. If somebody has started " +
		"a primary by hand on such a data directory, the member never catches up and must be reinitialized, whether " +
		"or not it is listed in `/sync`.",
	Remedy: "wait for it to catch up, or reinitialize it; if no member has the newer data, tanistctl failover " +
		"--candidate NAME promotes it and accepts the loss",
}, {
	Kind: "program-replaced", Severity: info,
	Meaning: "The tanist binary was replaced, and the agent still runs the old one.",
	Remedy:  "switch to the new binary with tanistctl reexec; the server keeps running",
}, {
	Kind: "former-data", Severity: warning,
	Meaning: "The member's data directory is from before a major upgrade, or from an upgrade that was rolled back. " +
		"The member runs neither as a primary nor as a standby, and its data directory is left untouched.",
	Remedy: "set bin_dir and data_dir of NAME as on the leader, and restart its agent; an empty directory is " +
		"cloned",
}, {
	Kind: "upgrade-failed", Severity: warning,
	Meaning: "tanistctl upgrade has failed within the last hour, and the members have returned to the old version " +
		"with all commits.",
	Remedy: "fix the cause, and run tanistctl upgrade again",
}, {
	Kind: "upgrade-kept", Severity: info,
	Meaning: "After a major upgrade, one standby stays stopped on its old data, so that the upgrade can be rolled " +
		"back. Until that member is cloned, the cluster has one standby fewer.",
	Remedy: "run tanistctl upgrade --finish when you are sure that you will not roll back",
}, {
	Kind: "upgrade-unfinished", Severity: warning,
	Meaning: "Somebody has started `pg_upgrade` on the member's data directory in maintenance mode, and has not " +
		"completed the upgrade with `tanistctl adopt-upgrade`. If that member was the last leader, `tanistctl " +
		"resume` is refused.",
	Remedy: "finish with tanistctl adopt-upgrade, or roll back as docs/reference/major-upgrade-by-hand.md describes",
}}
