package catalog

var memberEntries = []Entry{{
	Kind: "member-gone", Severity: warning, Patient: true,
	Meaning: "A member's key has left the store. It is only an info if the agent was stopped cleanly, or " +
		"after a day. It ends when the member is back or removed, or after a week.",
	Remedy: "tanistctl explain NAME says what is known; start its agent, or run tanistctl remove-member NAME",
}, {
	Kind: "member-paused", Severity: warning,
	Meaning: "A member has been paused for over an hour, and is not elected.",
	Remedy:  "tanistctl resume --member NAME",
}, {
	Kind: "name-shared", Severity: critical,
	Meaning: "Two agents write the same member key. It ends ten minutes after the other one was last seen to " +
		"write.",
	Remedy: "stop one of the two, or give it another name",
}, {
	Kind: "locked-out", Severity: warning, Patient: true,
	Meaning: "The server rejects new connections of its agent.",
	Remedy:  "correct pg_hba.conf or the password, or end sessions, before you restart the agent",
	Message: "the server of NAME rejects its agent's connections: ",
	Follows: []Link{{SameMember, []string{"connections-full"}}},
}, {
	Kind: "not-following", Severity: warning, Patient: true,
	Meaning: "Queries on a standby see old data, so /replica answers 503.",
	Remedy:  "tanistctl explain NAME says what it waits for",
	Message: "NAME does not show what the leader has: ",
	Follows: []Link{{SameMember, []string{
		"log-gone", "replication-login-fails", "restore-fails", "restore-hangs", "archive-forked",
		"former-data", "data-unusable", "copy-failed", "disk-full", "disk-fails", "disk-hangs",
		"disk-read-only", "volume-missing", "standby-unopened",
	}}},
}, {
	Kind: "closed-after-crash", Severity: critical, Obstacle: Closed,
	Meaning: "A primary in synchronous mode admits no clients after a crash, because no synchronous standby " +
		"has caught up.",
	Remedy: "start or reinitialize a standby, or fail over to a synchronous one",
}, {
	Kind: "data-unusable", Severity: critical, Patient: true,
	Meaning: "The data directory is foreign, or cannot be read.",
	Remedy:  "check data_dir, its owner and the version of PostgreSQL",
}, {
	Kind: "copy-running", Severity: info, Patient: true, InStore: true, QuotesStep: true,
	Meaning: "The data directory is being filled from another member or a backup.",
	Remedy:  "wait for it",
	Message: "copy of the data to NAME: ",
}, {
	Kind: "copy-failed", Severity: warning, Patient: true,
	Meaning: "The last attempt to fill the data directory has failed.",
	Remedy:  "remove the cause; the agent tries again",
	Message: "copy of the data to NAME: ",
}, {
	Kind: "wal-not-archived", Severity: warning, Patient: true,
	Meaning: "The archive lacks WAL of a former primary. If the files are lost, the gap stays, and the agent " +
		"cannot see a new base backup: this is then an info after a week, and ends when the agent is restarted.",
	Remedy: "if the files wait in a folder, repair the archive and keep that machine; otherwise take a new " +
		"base backup",
	Message: "WAL of NAME was not archived: ",
}, {
	Kind: "restart-pending", Severity: info, Patient: true, Shared: true,
	Meaning: "A setting takes effect only when the server is restarted.",
	Remedy:  "tanistctl config diff shows the values; then tanistctl restart --pending --rolling",
	Message: "a restart is pending",
}, {
	Kind: "unfenced", Severity: warning, RestatedAs: "unfenced",
	Meaning: "No guard stops the server if its agent dies or hangs.",
	Remedy:  "run the agent without --unfenced",
	Message: "NAME is unfenced: if its agent dies or hangs, its server stays writable after another one is " +
		"promoted",
}, {
	Kind: "guard-may-be-late", Severity: warning, Shared: true,
	Meaning: "The ttl is below 20, and the guard has no real-time priority. On an overloaded machine it may " +
		"stop the server after another member was promoted. From a ttl of 5 on, this is only an info.",
	Remedy: "allow the priority with LimitRTPRIO=1 in the unit, or --ulimit rtprio=1 for a container, and " +
		"restart the agent; or raise ttl",
}, {
	Kind: "watchdog-failed", Severity: warning, RestatedAs: "watchdog-missing",
	Meaning: "A member must have a watchdog and cannot arm it, so it does not lead.",
	Remedy: "load the watchdog's driver and let the agent write to the device, or set watchdog.mode to " +
		"automatic",
	Message: "NAME must have a watchdog and cannot arm it: it does not lead",
}, {
	Kind: "watchdog-limited", Severity: info,
	Meaning: "The watchdog has another timeout than the agent wants, cannot be stopped, or is not used " +
		"because the timeouts are too short.",
	Remedy: "check the watchdog's driver, ttl and watchdog.safety_margin",
}, {
	Kind: "no-address", Severity: warning,
	Meaning: "A member publishes no address of its server or of its REST API.",
	Remedy:  "set ConnURL and APIURL of the node",
}, {
	Kind: "clock-jumped", Severity: info, Patient: true,
	Meaning: "The machine's wall clock has jumped within the last hour. No decision depends on it.",
	Remedy:  "if nobody has set the clock, look for a paused virtual machine",
}, {
	Kind: "unhealthy", Severity: warning,
	Meaning: "A member of a release before 0.3.0 reports a problem of its server or its disks.",
	Remedy:  "read its agent's log",
}, {
	Kind: "log-blocked", Severity: warning,
	Meaning: "The agent's log has been behind for 5 s, or cannot be written. The agent continues without it.",
	Remedy:  "check what reads its standard error, or the disk of log.dir",
}, {
	Kind: "more-findings", Severity: info,
	Meaning: "A member has more findings than fit into its key in the store.",
	Remedy:  "tanistctl explain NAME shows all of them",
}, {
	Kind: "data-replaced", Severity: info,
	Meaning: "The member is in /sync, but its data directory was copied, restored or rolled back since. It " +
		"neither votes nor leads until it has caught up with a leader. If a primary was started by hand on such " +
		"data, it never catches up, in or outside /sync.",
	Remedy: "wait for it, or reinitialize it; if nobody has the newer data, tanistctl failover --candidate " +
		"NAME gives them up",
}, {
	Kind: "program-replaced", Severity: info,
	Meaning: "The agent's program file was replaced, and the agent still runs the old one.",
	Remedy:  "move it to the new program with tanistctl reexec; its server keeps running",
}, {
	Kind: "former-data", Severity: warning,
	Meaning: "The member's data directory is from before a major upgrade, or of one that was rolled back. It " +
		"neither leads nor follows, and its data stay untouched.",
	Remedy: "set bin_dir and data_dir of NAME as on the leader, and restart its agent; an empty directory is " +
		"cloned",
}, {
	Kind: "upgrade-unfinished", Severity: warning,
	Meaning: "In maintenance mode, pg_upgrade has begun on the member's data directory, and the cluster has " +
		"not adopted a result. If that member led last, tanistctl resume is refused.",
	Remedy: "finish with tanistctl adopt-upgrade, or take the way back of docs/major-upgrade.md",
}}
