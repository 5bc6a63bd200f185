package finding

// Kinds about a member and its agent. [Catalog] describes each.
const (
	MemberGone       Kind = "member-gone"
	MemberPaused     Kind = "member-paused"
	NameShared       Kind = "name-shared"
	LockedOut        Kind = "locked-out"
	NotFollowing     Kind = "not-following"
	ClosedAfterCrash Kind = "closed-after-crash"
	DataUnusable     Kind = "data-unusable"
	CopyRunning      Kind = "copy-running"
	CopyFailed       Kind = "copy-failed"
	WALNotArchived   Kind = "wal-not-archived"
	RestartPending   Kind = "restart-pending"
	Unfenced         Kind = "unfenced"
	GuardMayBeLate   Kind = "guard-may-be-late"
	WatchdogFailed   Kind = "watchdog-failed"
	WatchdogLimited  Kind = "watchdog-limited"
	NoAddress        Kind = "no-address"
	ClockJumped      Kind = "clock-jumped"
	Unhealthy        Kind = "unhealthy"
	LogBlocked       Kind = "log-blocked"
	MoreFindings     Kind = "more-findings"
)

var memberEntries = []Entry{
	{
		MemberGone, Warning,
		"A member's key has left the store. It is only an info if the agent was stopped cleanly, or after a " +
			"day. It ends when the member is back or removed, or after a week.",
		"tanistctl explain NAME says what is known; start its agent, or run tanistctl remove-member NAME",
	},
	{
		MemberPaused, Warning,
		"A member has been paused for over an hour, and is not elected.",
		"tanistctl resume --member NAME",
	},
	{
		NameShared, Critical,
		"Two agents write the same member key. It ends ten minutes after the other " +
			"one was last seen to write.",
		"stop one of the two, or give it another name",
	},
	{
		LockedOut, Warning,
		"The server rejects new connections of its agent.",
		"correct pg_hba.conf or the password, or end sessions, before you restart the agent",
	},
	{
		NotFollowing, Warning,
		"Queries on a standby see old data, so /replica answers 503.",
		"tanistctl explain NAME says what it waits for",
	},
	{
		ClosedAfterCrash, Critical,
		"A primary in synchronous mode admits no clients after a crash, because no synchronous standby has " +
			"caught up.",
		"start or reinitialize a standby, or fail over to a synchronous one",
	},
	{
		DataUnusable, Critical,
		"The data directory is foreign, or cannot be read.",
		"check data_dir, its owner and the version of PostgreSQL",
	},
	{
		CopyRunning, Info,
		"The data directory is being filled from another member or a backup.",
		"wait for it",
	},
	{
		CopyFailed, Warning,
		"The last attempt to fill the data directory has failed.",
		"remove the cause; the agent tries again",
	},
	{
		WALNotArchived, Warning,
		"The archive lacks WAL of a former primary. If the files are lost, the gap stays, and the agent cannot " +
			"see a new base backup: this is then an info after a week, and ends when the agent is restarted.",
		"if the files wait in a folder, repair the archive and keep that machine; otherwise take a new base " +
			"backup",
	},
	{
		RestartPending, Info,
		"A setting takes effect only when the server is restarted.",
		"tanistctl config diff shows the values; then tanistctl restart --pending --rolling",
	},
	{
		Unfenced, Warning,
		"No guard stops the server if its agent dies or hangs.",
		"run the agent without --unfenced",
	},
	{
		GuardMayBeLate, Warning,
		"The ttl is below 20, and the guard has no real-time priority. On an overloaded machine it may stop " +
			"the server after another member was promoted. From a ttl of 5 on, this is only an info.",
		"allow the priority with LimitRTPRIO=1 in the unit, or --ulimit rtprio=1 for a container, and restart " +
			"the agent; or raise ttl",
	},
	{
		WatchdogFailed, Warning,
		"A member must have a watchdog and cannot arm it, so it does not lead.",
		"load the watchdog's driver and let the agent write to the device, or set watchdog.mode to automatic",
	},
	{
		WatchdogLimited, Info,
		"The watchdog has another timeout than the agent wants, cannot be stopped, or is not used because the" +
			" timeouts are too short.",
		"check the watchdog's driver, ttl and watchdog.safety_margin",
	},
	{
		NoAddress, Warning,
		"A member publishes no address of its server or of its REST API.",
		"set ConnURL and APIURL of the node",
	},
	{
		ClockJumped, Info,
		"The machine's wall clock has jumped within the last hour. No decision depends on it.",
		"if nobody has set the clock, look for a paused virtual machine",
	},
	{
		Unhealthy, Warning,
		"A member of a release before 0.3.0 reports a problem of its server or its disks.",
		"read its agent's log",
	},
	{
		LogBlocked, Warning,
		"The agent's log has been behind for 5 s, or cannot be written. The agent continues without it.",
		"check what reads its standard error, or the disk of log.dir",
	},
	{
		MoreFindings, Info,
		"A member has more findings than fit into its key in the store.",
		"tanistctl explain NAME shows all of them",
	},
}
