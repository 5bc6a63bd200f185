package finding

// Kinds about replication slots. [Catalog] describes each.
const (
	SlotsFail        Kind = "slots-fail"
	SlotsExhausted   Kind = "slots-exhausted"
	SlotNameClash    Kind = "slot-name-clash"
	SlotMissing      Kind = "slot-missing"
	SlotWithoutCopy  Kind = "slot-without-copy"
	SlotMismatch     Kind = "slot-mismatch"
	SlotWALLevel     Kind = "slot-wal-level"
	SlotBeingCreated Kind = "slot-being-created"
	SlotKeepsWAL     Kind = "slot-keeps-wal"
	SlotNearLimit    Kind = "slot-near-limit"
	SlotProblem      Kind = "slot-problem"
)

var slotsEntries = []Entry{
	{
		SlotsFail, Warning,
		"A member cannot create, drop or advance its replication slots.",
		"check slots and max_replication_slots in the configuration",
	},
	{
		SlotsExhausted, Warning,
		"A server has no room for the slots of some members. They may need a new copy after a failover.",
		"raise max_replication_slots",
	},
	{
		SlotNameClash, Warning,
		"Two members' names give the same slot name, so only one of them can stream.",
		"give one of them another name",
	},
	{
		SlotMissing, Warning,
		"The leader lacks a logical slot that an earlier leader had.",
		"switch over to a member that has it, or let its consumer start over",
	},
	{
		SlotWithoutCopy, Warning,
		"A standby has no copy of a logical slot. If it is promoted, the consumer must start over.",
		"let the consumer advance, so that the slot can be copied; do not switch over to this member until then",
	},
	{
		SlotMismatch, Warning,
		"An existing slot has another type, database or plugin than the configured one, or keeps PostgreSQL " +
			"from copying slots.",
		"drop the slot, or give the configured one another name",
	},
	{
		SlotWALLevel, Warning,
		"Logical slots and wal_level do not fit together.",
		"run with wal_level logical, or remove the logical slots",
	},
	{
		SlotBeingCreated, Info,
		"The creation of a logical slot waits for running transactions.",
		"wait for them, or end them",
	},
	{
		SlotKeepsWAL, Info,
		"An unused slot keeps more WAL than max_wal_size.",
		"max_slot_wal_keep_size bounds that",
	},
	{
		SlotNearLimit, Warning,
		"The WAL that a slot keeps nears the end of the disk or max_slot_wal_keep_size, or exceeds slots_budget.",
		"let its consumer catch up, or drop the slot",
	},
	{
		SlotProblem, Warning,
		"A member of a release before 0.3.0 reports a problem with its slots.",
		"tanistctl explain NAME may say more",
	},
}
