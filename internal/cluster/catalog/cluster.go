package catalog

var clusterEntries = []Entry{{
	Kind: "no-writes", Severity: critical, QuotesStep: true, Obstacle: NotReady,
	Meaning: "For a ttl, the cluster has had no leader, or the leader's server has accepted no writes or no new " +
		"connections. The message quotes the rule that is waiting. It is not reported in maintenance mode, or for " +
		"a standby cluster that has a leader.",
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
	Meaning: "A rule tried to promote the server, start it as a primary or open it to clients, without a valid " +
		"leader lease or an armed guard. The agent has refused, as that could cause split brain. This is a bug in " +
		"tanist or in a custom rule.",
	Remedy: "restart the agent of NAME, and report the bug with the agent's flight record",
}, {
	Kind: "config-ignored", Severity: warning, Shared: true,
	Meaning: "A setting is unknown, invalid or not supported, or cannot work as it is written.",
	Remedy:  "correct it with tanistctl edit-config, or in the member's file",
}, {
	Kind: "config-overridden", Severity: info, Shared: true,
	Meaning: "A member's configuration file overrides the dynamic configuration.",
	Remedy:  "remove the key from the file if the dynamic configuration should apply",
}, {
	Kind: "config-refused", Severity: warning, Shared: true,
	Meaning: "The dynamic configuration or a member's file cannot be used. The last valid one stays in " +
		"effect.",
	Remedy: "correct it with tanistctl edit-config",
}, {
	Kind: "config-not-applied", Severity: warning, Patient: true, Shared: true,
	Meaning: "PostgreSQL rejects a setting, ALTER SYSTEM or an edit by hand conflicts with one, or the files " +
		"cannot be written.",
	Remedy:  "correct or remove the setting; tanistctl config diff shows where each value comes from",
	Follows: []Link{{NamesParameter, []string{"config-ignored"}}},
}, {
	Kind: "agent-restart-pending", Severity: warning,
	Meaning: "A key has changed in a member's configuration file, and takes effect only when the agent is restarted.",
	Remedy:  "restart the agent, or undo the change",
}, {
	Kind: "ttl-differs", Severity: info, Shared: true,
	Meaning: "The ttl in effect differs from the configured one as long as a member does not run tanist.",
	Remedy:  "finish the migration",
}, {
	Kind: "patroni-members", Severity: info, Patient: true, InStore: true,
	Meaning: "Some members are managed by Patroni. The guarantees of tanist hold only while the leader runs tanist.",
	Remedy:  "finish the migration",
}, {
	Kind: "pause-forgotten", Severity: warning,
	Meaning: "Maintenance mode has been on for over an hour without an end time, or did not end at its end time.",
	Remedy:  "tanistctl resume",
}, {
	Kind: "leader-not-member", Severity: critical, Patient: true, InStore: true,
	Meaning: "The leader key names a node that has no member key.",
	Remedy:  "wait until the key expires; if it has no session, run tanistctl failover",
}, {
	Kind: "store-key-invalid", Severity: warning, InStore: true,
	Meaning: "A key in the DCS has a value that cannot be used.",
	Remedy:  "find out what has written the key; if the message names a command, run it",
}, {
	Kind: "store-replaced", Severity: warning, Patient: true, Shared: true,
	Meaning: "The DCS was wiped, restored or replaced, and has no leader yet.",
	Remedy:  "wait for the last leader to restore the keys; tanistctl explain shows what each member is waiting for",
}, {
	Kind: "api-server-fails", Severity: critical, Patient: true,
	Meaning: "The Kubernetes API server is unreachable, too slow, or rejects a member's requests. No leader can be " +
		"elected without it, and the primary stops accepting writes unless failsafe mode is on.",
	Remedy: "fix the problem that the message names; do not stop any member until then",
}, {
	Kind: "early-commits", Severity: warning,
	Meaning: "In synchronous mode, some commits are acknowledged before a standby has them.",
	Remedy: "set synchronous_commit to on where the message says, unless you can afford to lose these commits; for " +
		"a subscription, run ALTER SUBSCRIPTION ... SET (synchronous_commit = on) in its database",
}, {
	Kind: "sync-names-overridden", Severity: critical,
	Meaning: "Another setting overrides the synchronous_standby_names that the agent has set.",
	Remedy:  "remove the other value, and reload the server",
}, {
	Kind: "sync-not-managed", Severity: critical,
	Meaning: "The agent cannot connect to the primary, so it cannot manage synchronous standbys. If one of them is " +
		"lost, commits block.",
	Remedy: "let the agent connect: terminate sessions, or correct pg_hba.conf; synchronous_mode=off works without " +
		"a connection",
	Follows: []Link{{SameMember, []string{"locked-out", "connections-full"}}},
}, {
	Kind: "standby-not-synchronous", Severity: warning,
	Meaning: "A standby cannot be chosen as a synchronous one, because of its name or, in a release before " +
		"0.3.0, for any reason.",
	Remedy: "give the member or the other client, such as a subscription, another name",
}, {
	Kind: "site-missing", Severity: warning, Patient: true, InStore: true,
	Meaning: "synchronous_cross_site is set, and a member has no site. If that member is the leader, the setting " +
		"is not in effect, or commits wait.",
	Remedy: "set site in the configuration file of NAME and reload it; before that, upgrade a member that runs " +
		"Patroni or a release before 0.5.0",
}, {
	Kind: "site-names-similar", Severity: warning, Patient: true, InStore: true,
	Meaning: "Two sites, or two values of the tag in synchronous_per, differ only in case or punctuation, or by a " +
		"likely typo. If they are one location, a synchronous standby that counts as remote is next to the primary.",
	Remedy: "if they are one location, use one spelling in the configuration files and reload the agents",
}, {
	Kind: "secret-file-unclean", Severity: warning,
	Meaning: "A file with a password or secret has characters that an editor does not show, such as a byte-order " +
		"mark or a trailing space. They are part of the value, so a retyped copy of it is rejected.",
	Remedy: "tanist --validate-config FILE names them; removing them changes the value, so if the cluster works, " +
		"rotate the secret or change the password as docs/security.md describes",
}, {
	Kind: "standby-stalled", Severity: warning,
	Meaning: "A synchronous standby has stopped acknowledging WAL, so other standbys are preferred.",
	Remedy:  "check its network connection and its disk",
}}
