package catalog

var slotsEntries = []Entry{{
	Kind: "slots-fail", Severity: warning,
	Meaning: "A member cannot create, drop or advance its replication slots.",
	Remedy:  "check slots and max_replication_slots in the configuration",
}, {
	Kind: "slots-exhausted", Severity: warning,
	Meaning: "A server has no room for the slots of some members. They may need a new copy after a failover.",
	Remedy:  "raise max_replication_slots",
}, {
	Kind: "slot-name-clash", Severity: warning, InStore: true,
	Meaning: "Two members' names give the same slot name, so only one of them can stream.",
	Remedy:  "give one of them another name",
}, {
	Kind: "slot-missing", Severity: warning,
	Meaning: "The leader lacks a logical slot that an earlier leader had.",
	Remedy:  "switch over to a member that has it, or let its consumer start over",
}, {
	Kind: "slot-without-copy", Severity: warning, Patient: true, RestatedAs: "slot-not-copied",
	Meaning: "A standby has no copy of a logical slot. If it is promoted, the consumer must start over.",
	Remedy: "let the consumer advance, so that the slot can be copied, or mend slot-sync-login-fails if that is " +
		"reported; do not switch over to this member until then. A slot that the leader has invalidated cannot be " +
		"copied: drop it there, and let its consumer start over",
	Follows: []Link{{SameMember, []string{"slot-sync-login-fails"}}},
}, {
	Kind: "slot-mismatch", Severity: warning, Patient: true,
	Meaning: "An existing slot has another type, database or plugin than the configured one, or keeps " +
		"PostgreSQL from copying slots.",
	Remedy: "drop the slot, or give the configured one another name",
}, {
	Kind: "slot-wal-level", Severity: warning, Patient: true,
	Meaning: "Logical slots and wal_level do not fit together.",
	Remedy:  "run with wal_level logical, or remove the logical slots",
}, {
	Kind: "slot-being-created", Severity: info, Patient: true,
	Meaning: "The creation of a logical slot waits for running transactions.",
	Remedy:  "wait for them, or end them; pg_stat_activity lists them, and pg_prepared_xacts the prepared ones",
}, {
	Kind: "slot-keeps-wal", Severity: info,
	Meaning: "An unused slot keeps more WAL than max_wal_size.",
	Remedy:  "max_slot_wal_keep_size bounds that",
	Follows: []Link{{NamesMember, []string{"member-gone"}}},
}, {
	Kind: "slot-near-limit", Severity: warning,
	Meaning: "The WAL that a slot keeps nears the end of the disk or max_slot_wal_keep_size, or exceeds " +
		"slots_budget.",
	Remedy:  "let its consumer catch up, or drop the slot",
	Follows: []Link{{NamesMember, []string{"member-gone"}}},
}, {
	Kind: "slot-problem", Severity: warning,
	Meaning: "A member of a release before 0.3.0 reports a problem with its slots.",
	Remedy:  "tanistctl explain NAME may say more",
}}
