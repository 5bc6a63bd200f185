package catalog

var clusterEntries = []Entry{{
	Kind: "no-writes", Severity: critical, QuotesStep: true, Obstacle: NotReady,
	Meaning: "For `ttl` seconds, the cluster has had no leader, or the leader's server has accepted no writes or no " +
		"new connections. The message says what the agent is waiting for. The finding is not reported in maintenance " +
		"mode, or for a standby cluster that has a leader.",
	Remedy: "tanistctl explain shows what each member is waiting for",
	Follows: []Link{{SameMember, []string{
		"server-hangs", "sessions-fail", "no-new-sessions", "closed-after-crash", "data-unusable",
		"disk-full", "disk-fails", "disk-hangs", "disk-read-only", "volume-missing",
	}}, {Always, []string{
		"store-majority-lost", "api-server-fails", "store-refuses-writes", "store-replaced",
		"leader-not-member", "member-gone",
	}}},
}, {
	Kind: "promotion-refused", Severity: critical,
	Meaning: "One of the agent's rules tried to make the server accept writes without a valid leader lease or an " +
		"armed guard. The agent's final safety check has refused that, because it could cause split brain. This is a " +
		"bug in tanist, or in a custom rule of a program that embeds tanist.",
	Remedy: "restart the agent of NAME, and report the bug with the agent's flight record",
}, {
	Kind: "config-ignored", Severity: warning, Shared: true,
	Meaning: "A setting is unknown, invalid or not supported, or cannot work as it is written.",
	Remedy:  "correct it with tanistctl edit-config, or in the member's file",
}, {
	Kind: "config-overridden", Severity: info, Shared: true,
	Meaning: "A setting in a member's own configuration file overrides the same setting in the dynamic " +
		"configuration, so changing it with `edit-config` has no effect on that member.",
	Remedy: "remove the key from the file if the dynamic configuration should apply",
}, {
	Kind: "config-refused", Severity: warning, Shared: true,
	Meaning: "The dynamic configuration or a member's configuration file is invalid. The agent keeps using the last " +
		"valid configuration.",
	Remedy: "correct it with tanistctl edit-config",
}, {
	Kind: "config-not-applied", Severity: warning, Patient: true, Shared: true,
	Meaning: "A configured PostgreSQL setting is not in effect. PostgreSQL has rejected it, ALTER SYSTEM or a manual " +
		"edit conflicts with it, or the agent cannot write PostgreSQL's configuration files.",
	Remedy:  "correct or remove the setting; tanistctl config diff shows where each value comes from",
	Follows: []Link{{NamesParameter, []string{"config-ignored"}}},
}, {
	Kind: "agent-restart-pending", Severity: warning,
	Meaning: "A key has changed in a member's configuration file, and takes effect only when the agent is restarted.",
	Remedy:  "restart the agent, or undo the change",
}, {
	Kind: "ttl-differs", Severity: info, Shared: true,
	Meaning: "The `ttl` in effect differs from the configured one, because a member may be running Patroni, which " +
		"does not accept a `ttl` below 20 s. The configured value applies once all members run tanist.",
	Remedy: "finish the migration",
}, {
	Kind: "patroni-members", Severity: info, Patient: true, InStore: true,
	Meaning: "Some members are managed by Patroni. The guarantees of tanist hold only while the leader runs tanist.",
	Remedy:  "finish the migration",
}, {
	Kind: "pause-forgotten", Severity: warning,
	Meaning: "Maintenance mode has been on for over an hour and has no end time, or it did not end at its end time. " +
		"There is no automatic failover until it ends.",
	Remedy: "tanistctl resume",
}, {
	Kind: "leader-not-member", Severity: critical, Patient: true, InStore: true,
	Meaning: "The leader key in the DCS names a node that has no member key. The other members cannot follow that " +
		"node, and hold no election while the leader key exists.",
	Remedy: "wait until the key expires; if it has no session, run tanistctl failover",
}, {
	Kind: "store-key-invalid", Severity: warning, InStore: true,
	Meaning: "A key in the DCS has a value that cannot be used.",
	Remedy:  "find out what has written the key; if the message names a command, run it",
}, {
	Kind: "store-replaced", Severity: warning, Patient: true, Shared: true,
	Meaning: "The DCS was wiped, restored from a backup or replaced by another one, and has no leader key yet.",
	Remedy: "wait until the last leader has written its keys again; tanistctl explain shows what each member is " +
		"waiting for",
}, {
	Kind: "api-server-fails", Severity: critical, Patient: true,
	Meaning: "The Kubernetes API server is unreachable, too slow, or rejects a member's requests. No leader can be " +
		"elected without it, and the primary stops accepting writes unless failsafe mode is on.",
	Remedy: "fix the problem that the message names; do not stop any member until then",
}, {
	Kind: "early-commits", Severity: warning,
	Meaning: "The cluster is in synchronous mode, but `synchronous_commit` is lowered in the server's " +
		"configuration, or for a role, database, session or subscription. The affected commits are acknowledged " +
		"before a standby has them, and can be lost in a failover.",
	Remedy: "set synchronous_commit to on where the message says, unless you can afford to lose these commits; for " +
		"a subscription, run ALTER SUBSCRIPTION ... SET (synchronous_commit = on) in its database",
}, {
	Kind: "sync-names-overridden", Severity: critical,
	Meaning: "Another setting overrides the `synchronous_standby_names` that the agent has set, so commits may not " +
		"wait for the standbys that the agent has chosen.",
	Remedy: "remove the other value, and reload the server",
}, {
	Kind: "sync-not-managed", Severity: critical,
	Meaning: "The agent cannot connect to the primary, so it cannot add or replace synchronous standbys. If a " +
		"synchronous standby is lost now, commits block.",
	Remedy: "let the agent connect: terminate sessions, or correct pg_hba.conf; synchronous_mode=off works without " +
		"a connection",
	Follows: []Link{{SameMember, []string{"locked-out", "connections-full"}}},
}, {
	Kind: "standby-not-synchronous", Severity: warning,
	Meaning: "A standby cannot become a synchronous standby because of its name. Either the name cannot be used in " +
		"`synchronous_standby_names`, or another replication client uses the same name. Releases before 0.3.0 also " +
		"report other reasons with this kind.",
	Remedy: "give the member or the other client, such as a subscription, another name",
}, {
	Kind: "site-missing", Severity: warning, Patient: true, InStore: true,
	Meaning: "`synchronous_cross_site` is set, but a member has no `site`. While that member is the leader, either " +
		"the setting is not in effect, or commits wait. The message says which.",
	Remedy: "set site in the configuration file of NAME and reload it; before that, upgrade a member that runs " +
		"Patroni or a release before 0.5.0",
}, {
	Kind: "site-names-similar", Severity: warning, Patient: true, InStore: true,
	Meaning: "Two site names, or two values of the tag that `synchronous_per` names, differ only in case or " +
		"punctuation, or by a likely typo. They count as two locations. If they are really one, a synchronous " +
		"standby that seems to be remote is at the same location as the primary.",
	Remedy: "if they are one location, use one spelling in the configuration files and reload the agents",
}, {
	Kind: "secret-file-unclean", Severity: warning,
	Meaning: "A file with a password or secret has characters that an editor does not show, such as a byte-order " +
		"mark or a trailing space. Those characters are part of the password, so authentication fails wherever you " +
		"type the password without them.",
	Remedy: "tanist --validate-config FILE names the characters; removing them changes the value, so if the cluster " +
		"works, rotate the secret or change the password as docs/security.md describes",
}, {
	Kind: "standby-stalled", Severity: warning,
	Meaning: "A synchronous standby has stopped acknowledging WAL while commits were waiting for it. The leader " +
		"prefers other members as synchronous standbys until this one has kept up for a while.",
	Remedy: "check its network connection and its disk",
}}
