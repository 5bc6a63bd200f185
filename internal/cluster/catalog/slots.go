package catalog

var slotsEntries = []Entry{{
	Kind: "slots-fail", Severity: warning,
	Meaning: "A member cannot create, drop or advance its replication slots.",
	Remedy:  "check slots and max_replication_slots in the configuration",
}, {
	Kind: "slots-exhausted", Severity: warning,
	Meaning: "A server has reached `max_replication_slots`, and cannot keep a slot for some members. It keeps no WAL " +
		"for those members, so they may have to be cloned again after a failover.",
	Remedy: "raise max_replication_slots",
}, {
	Kind: "slot-name-clash", Severity: warning, InStore: true,
	Meaning: "The names of two members, such as `db-2` and `db_2`, map to the same replication slot name, so only " +
		"one of the two can stream.",
	Remedy: "give one of them another name",
}, {
	Kind: "slot-missing", Severity: warning,
	Meaning: "A logical slot that an earlier leader had is missing on the current leader.",
	Remedy:  "switch over to a member that has it, or let its consumer start over",
}, {
	Kind: "slot-without-copy", Severity: warning, Patient: true, RestatedAs: "slot-not-copied",
	Meaning: "A logical slot of the leader has not been synchronized to a standby. If that standby is promoted, the " +
		"slot is lost, and its consumer must be resynchronized from scratch.",
	Remedy: "let the consumer read more changes, so that the slot can be copied, or fix slot-sync-login-fails if " +
		"that is reported; do not switch over to this member until then. A slot that the leader has invalidated " +
		"cannot be copied: drop it there, and let its consumer start over",
	Follows: []Link{{SameMember, []string{"slot-sync-login-fails"}}},
}, {
	Kind: "slot-mismatch", Severity: warning, Patient: true,
	Meaning: "An existing replication slot has a different type, database or plugin than the configured slot of that " +
		"name. Or a former primary still has a slot that keeps PostgreSQL from synchronizing logical slots to it.",
	Remedy: "drop the slot, or give the configured one another name",
}, {
	Kind: "slot-wal-level", Severity: warning, Patient: true,
	Meaning: "Logical slots exist or are configured, but `wal_level` is not `logical`, or will no longer be " +
		"`logical` after the next restart.",
	Remedy: "set wal_level to logical, or remove the logical slots",
}, {
	Kind: "slot-being-created", Severity: info, Patient: true,
	Meaning: "The creation of a logical slot is waiting for running transactions.",
	Remedy: "wait for those transactions, or terminate them; pg_stat_activity lists them, and pg_prepared_xacts the " +
		"prepared ones",
}, {
	Kind: "slot-keeps-wal", Severity: info,
	Meaning: "A replication slot that no client is using retains more WAL than `max_wal_size`.",
	Remedy:  "set max_slot_wal_keep_size to limit the retained WAL",
	Follows: []Link{{NamesMember, []string{"member-gone"}}},
}, {
	Kind: "slot-near-limit", Severity: warning,
	Meaning: "The WAL that a replication slot retains is about to fill the disk, is about to reach " +
		"`max_slot_wal_keep_size`, or already exceeds `tanist.slots_budget`.",
	Remedy:  "let its consumer catch up, or drop the slot",
	Follows: []Link{{NamesMember, []string{"member-gone"}}},
}, {
	Kind: "slot-problem", Severity: warning,
	Meaning: "A member that runs a release before 0.3.0 reports a problem with its slots.",
	Remedy:  "tanistctl explain NAME may say more",
}}
