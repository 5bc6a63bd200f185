package catalog

var backupEntries = []Entry{{
	Kind: "backup-failed", Severity: warning, InStore: true, Patient: true,
	Meaning: "A scheduled backup or test restore has failed, and none has succeeded since. The message has the " +
		"tool's error. The severity is info while one that a failover has interrupted is repeated.",
	Remedy: "fix the cause; then run tanistctl backup, or tanistctl restore --verify for a test restore",
}, {
	Kind: "backup-overdue", Severity: warning, InStore: true, Patient: true,
	Meaning: "A scheduled backup or test restore has not started five minutes after its time, or the one before " +
		"it still runs. It may wait for a job of another kind until that has run for an hour, and twice as long as " +
		"the last time.",
	Remedy: "tanistctl backup --status shows what runs; backups need the DCS, and a primary that runs tanist 0.6.0 " +
		"or newer",
}, {
	Kind: "backup-missing", Severity: warning, InStore: true,
	Meaning: "At the last backup, one of pgBackRest's repositories was unreadable, or had no backup from the last " +
		"35 days. With the severity info, the first backup after a major upgrade is not complete yet.",
	Remedy: "pgBackRest backs up only to its first repository; set a tanist.backups.command that runs it with each " +
		"--repo",
}, {
	Kind: "archive-off", Severity: info,
	Meaning: "The cluster does not archive its WAL. Only `doctor` looks for it.",
	Remedy:  "run tanistctl backup --setup, unless another tool streams the WAL",
}, {
	Kind: "backup-expiry-held", Severity: info, InStore: true,
	Meaning: "Scheduled backups delete no older ones, because a restore or a major upgrade is not finished. The " +
		"repository grows, so this becomes a warning after a week.",
	Remedy: "run tanistctl restore --finish or tanistctl upgrade --finish",
}}
