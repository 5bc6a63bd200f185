package catalog

var backupEntries = []Entry{{
	Kind: "backup-failed", Severity: warning, InStore: true, Patient: true,
	Meaning: "A scheduled backup or test restore has failed, and none has succeeded since. The message has the " +
		"backup tool's error. If a failover has interrupted the job, the severity is only info while the job is " +
		"repeated.",
	Remedy: "fix the cause; then run tanistctl backup, or tanistctl restore --verify for a test restore",
}, {
	Kind: "backup-overdue", Severity: warning, InStore: true, Patient: true,
	Meaning: "A scheduled backup or test restore has not started five minutes after it was due, or its previous run " +
		"has not finished. Only one job runs at a time, so a backup may have to wait for a test restore, for " +
		"example. Such a wait is reported only when the other job has run for more than an hour, and more than twice " +
		"as long as its last successful run.",
	Remedy: "tanistctl backup --status shows which job is running; backups need the DCS, and a primary that runs " +
		"tanist 0.6.0 or newer",
}, {
	Kind: "backup-missing", Severity: warning, InStore: true,
	Meaning: "When the last backup was taken, one of pgBackRest's repositories was unreadable, or had no backup from " +
		"the last 35 days. After a major upgrade, the finding has the severity info until the first backup of the " +
		"new version is complete.",
	Remedy: "pgBackRest backs up only to its first repository; set a tanist.backups.command that runs it with each " +
		"--repo",
}, {
	Kind: "archive-off", Severity: info,
	Meaning: "The cluster does not archive its WAL, so point-in-time recovery (PITR) is not possible unless " +
		"another tool streams the WAL. Only `doctor` reports this.",
	Remedy: "run tanistctl backup --setup, unless another tool streams the WAL",
}, {
	Kind: "backup-expiry-held", Severity: info, InStore: true,
	Meaning: "Scheduled backups do not expire older backups while a restore or a major upgrade can still be rolled " +
		"back. The repository keeps growing, so the severity rises to warning after a week.",
	Remedy: "run tanistctl restore --finish or tanistctl upgrade --finish",
}}
