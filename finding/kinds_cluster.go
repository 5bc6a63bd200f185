package finding

// Kinds about the configuration, the store and synchronous mode. [Catalog] describes each.
const (
	NoWrites              Kind = "no-writes"
	ConfigIgnored         Kind = "config-ignored"
	ConfigOverridden      Kind = "config-overridden"
	ConfigRefused         Kind = "config-refused"
	ConfigNotApplied      Kind = "config-not-applied"
	AgentRestartPending   Kind = "agent-restart-pending"
	TTLDiffers            Kind = "ttl-differs"
	PatroniMembers        Kind = "patroni-members"
	PauseForgotten        Kind = "pause-forgotten"
	LeaderNotMember       Kind = "leader-not-member"
	StoreKeyInvalid       Kind = "store-key-invalid"
	StoreReplaced         Kind = "store-replaced"
	APIServerFails        Kind = "api-server-fails"
	EarlyCommits          Kind = "early-commits"
	SyncNamesOverridden   Kind = "sync-names-overridden"
	SyncNotManaged        Kind = "sync-not-managed"
	StandbyNotSynchronous Kind = "standby-not-synchronous"
	StandbyStalled        Kind = "standby-stalled"
)

var clusterEntries = []Entry{
	{
		NoWrites, Critical,
		"For a ttl, no member has led, or the leader's server has taken no writes or no new sessions. The " +
			"message quotes the rule that waits. Maintenance mode and standby clusters are exempt.",
		"tanistctl explain says what each member waits for",
	},
	{
		ConfigIgnored, Warning,
		"A setting is unknown, invalid or not supported, or cannot work as it is written.",
		"correct it with tanistctl edit-config, or in the member's file",
	},
	{
		ConfigOverridden, Info,
		"A member's file overrides the dynamic configuration.",
		"remove the key from the file if the cluster should decide it",
	},
	{
		ConfigRefused, Warning,
		"The dynamic configuration or a member's file cannot be used. The last valid one stays in effect.",
		"correct it with tanistctl edit-config",
	},
	{
		ConfigNotApplied, Warning,
		"PostgreSQL rejects a setting, ALTER SYSTEM overrides one, or the files cannot be written.",
		"correct or remove the setting; tanistctl config diff shows where each value is from",
	},
	{
		AgentRestartPending, Warning,
		"A changed key of a member's file takes effect only when its agent is restarted.",
		"restart the agent, or undo the change",
	},
	{
		TTLDiffers, Info,
		"The ttl is not the configured one while a member does not run tanist.",
		"finish the migration",
	},
	{
		PatroniMembers, Info,
		"Some members are run by Patroni. The guarantees hold only while a tanist member leads.",
		"finish the migration",
	},
	{
		PauseForgotten, Warning,
		"Maintenance mode has been on for over an hour, without an end time.",
		"tanistctl resume",
	},
	{
		LeaderNotMember, Critical,
		"The leader key names somebody who has no member key.",
		"wait until the key expires; delete it if it has no session",
	},
	{
		StoreKeyInvalid, Warning,
		"A key in the store has a value that cannot be used.",
		"find out what has written the key; correct or delete it if it stays",
	},
	{
		StoreReplaced, Warning,
		"The store was wiped, restored or replaced, and has no leader yet.",
		"wait for the last leader to restore the keys; tanistctl explain says what each member waits for",
	},
	{
		APIServerFails, Critical,
		"The API server of Kubernetes is away, too slow, or refuses a member. Nobody is elected without it, " +
			"and the leader stops taking writes unless failsafe mode is on.",
		"repair what the message names; stop no member until then",
	},
	{
		EarlyCommits, Warning,
		"In synchronous mode, some commits are acknowledged before a standby has them.",
		"set synchronous_commit to on there, unless these commits may be lost",
	},
	{
		SyncNamesOverridden, Critical,
		"The server does not use the agent's synchronous_standby_names.",
		"remove the other value, and reload the server",
	},
	{
		SyncNotManaged, Critical,
		"The agent cannot see the standbys. If a synchronous one is lost, commits wait.",
		"let the agent log in: end sessions, or correct pg_hba.conf; synchronous_mode=off works without a login",
	},
	{
		StandbyNotSynchronous, Warning,
		"A standby cannot be chosen as a synchronous one, because of its name or, in a release before 0.3.0, " +
			"for any reason.",
		"give the member or the other client, such as a subscription, another name",
	},
	{
		StandbyStalled, Warning,
		"A synchronous standby stopped confirming WAL, and others are preferred.",
		"check its link and its disk",
	},
}
