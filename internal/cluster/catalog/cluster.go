package catalog

var clusterEntries = []Entry{{
	Kind: "no-writes", Severity: critical, QuotesStep: true, Obstacle: NotReady,
	Meaning: "For a ttl, no member has led, or the leader's server has taken no writes or no new sessions. " +
		"The message quotes the rule that waits. Maintenance mode is exempt, and a standby cluster " +
		"that has a leader.",
	Remedy: "tanistctl explain says what each member waits for",
	Follows: []Link{{SameMember, []string{
		"server-hangs", "sessions-fail", "no-new-sessions", "closed-after-crash", "data-unusable",
		"disk-full", "disk-fails", "disk-hangs", "disk-read-only", "volume-missing",
	}}, {Always, []string{
		"store-majority-lost", "api-server-fails", "store-refuses-writes", "store-replaced",
		"leader-not-member", "member-gone",
	}}},
}, {
	Kind: "config-ignored", Severity: warning, Shared: true,
	Meaning: "A setting is unknown, invalid or not supported, or cannot work as it is written.",
	Remedy:  "correct it with tanistctl edit-config, or in the member's file",
}, {
	Kind: "config-overridden", Severity: info, Shared: true,
	Meaning: "A member's file overrides the dynamic configuration.",
	Remedy:  "remove the key from the file if the cluster should decide it",
}, {
	Kind: "config-refused", Severity: warning, Shared: true,
	Meaning: "The dynamic configuration or a member's file cannot be used. The last valid one stays in " +
		"effect.",
	Remedy: "correct it with tanistctl edit-config",
}, {
	Kind: "config-not-applied", Severity: warning, Patient: true, Shared: true,
	Meaning: "PostgreSQL rejects a setting, ALTER SYSTEM overrides one, or the files cannot be written.",
	Remedy:  "correct or remove the setting; tanistctl config diff shows where each value is from",
	Follows: []Link{{NamesParameter, []string{"config-ignored"}}},
}, {
	Kind: "agent-restart-pending", Severity: warning,
	Meaning: "A changed key of a member's file takes effect only when its agent is restarted.",
	Remedy:  "restart the agent, or undo the change",
}, {
	Kind: "ttl-differs", Severity: info, Shared: true,
	Meaning: "The ttl is not the configured one while a member does not run tanist.",
	Remedy:  "finish the migration",
}, {
	Kind: "patroni-members", Severity: info, Patient: true, InStore: true,
	Meaning: "Some members are run by Patroni. The guarantees hold only while a tanist member leads.",
	Remedy:  "finish the migration",
}, {
	Kind: "pause-forgotten", Severity: warning,
	Meaning: "Maintenance mode has been on for over an hour, without an end time.",
	Remedy:  "tanistctl resume",
}, {
	Kind: "leader-not-member", Severity: critical, Patient: true, InStore: true,
	Meaning: "The leader key names somebody who has no member key.",
	Remedy:  "wait until the key expires; delete it if it has no session",
}, {
	Kind: "store-key-invalid", Severity: warning, InStore: true,
	Meaning: "A key in the store has a value that cannot be used.",
	Remedy:  "find out what has written the key; correct or delete it if it stays",
}, {
	Kind: "store-replaced", Severity: warning, Patient: true, Shared: true,
	Meaning: "The store was wiped, restored or replaced, and has no leader yet.",
	Remedy:  "wait for the last leader to restore the keys; tanistctl explain says what each member waits for",
}, {
	Kind: "api-server-fails", Severity: critical, Patient: true,
	Meaning: "The API server of Kubernetes is away, too slow, or refuses a member. Nobody is elected without " +
		"it, and the leader stops taking writes unless failsafe mode is on.",
	Remedy: "repair what the message names; stop no member until then",
}, {
	Kind: "early-commits", Severity: warning,
	Meaning: "In synchronous mode, some commits are acknowledged before a standby has them.",
	Remedy: "set synchronous_commit to on there, unless these commits may be lost; for a subscription, " +
		"run ALTER SUBSCRIPTION ... SET (synchronous_commit = on) in its database",
}, {
	Kind: "sync-names-overridden", Severity: critical,
	Meaning: "The server does not use the agent's synchronous_standby_names.",
	Remedy:  "remove the other value, and reload the server",
}, {
	Kind: "sync-not-managed", Severity: critical,
	Meaning: "The agent cannot see the standbys. If a synchronous one is lost, commits wait.",
	Remedy: "let the agent log in: end sessions, or correct pg_hba.conf; synchronous_mode=off works without a " +
		"login",
	Follows: []Link{{SameMember, []string{"locked-out", "connections-full"}}},
}, {
	Kind: "standby-not-synchronous", Severity: warning,
	Meaning: "A standby cannot be chosen as a synchronous one, because of its name or, in a release before " +
		"0.3.0, for any reason.",
	Remedy: "give the member or the other client, such as a subscription, another name",
}, {
	Kind: "standby-stalled", Severity: warning,
	Meaning: "A synchronous standby stopped confirming WAL, and others are preferred.",
	Remedy:  "check its link and its disk",
}}
