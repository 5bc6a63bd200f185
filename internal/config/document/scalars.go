package document

import (
	"math"
	"slices"

	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// Scalars declares the cluster's settings that have a single value, bound to the fields of s. A row
// has the path, the field, the default, for a number its least and greatest value, and the
// description. Reader, defaults, ha.Merge, known keys, schema and docs/reference/keys.md follow
// from it.
func Scalars(s *nodeapi.Settings) []Scalar {
	return slices.Concat(topic("failover",
		timeout("ttl", &s.TTL, 30,
			"How long the leader key lasts if it is not renewed. After the primary's host is lost, the failover "+
				"begins when that key has expired."),
		timeout("loop_wait", &s.LoopWait, 10,
			"How often a member checks its server and the DCS if no event makes it check sooner."),
		timeout("retry_timeout", &s.RetryTimeout, 10,
			"How long a request to the DCS may take. A request that gets no answer is repeated after 5 s at the "+
				"latest, unless the agent is short of CPU time."),
		seconds("tanist.minimum_ttl", &s.MinimumTTL, 0, 3, 20,
			"The lowest `ttl` that is accepted while no member runs Patroni ([why](../internals/decisions/compatibility.md#why-is-there-minimum_ttl)).",
		).zeroIsDefault().defaultShown("20"),
		integer("maximum_lag_on_failover", &s.MaximumLagOnFailover, 1<<20, 0, math.MaxInt64,
			"A standby is not promoted automatically if it is further than this behind the last WAL position that "+
				"the leader has published.").typeShown("bytes"),
		integer("max_timelines_history", &s.MaxTimelinesHistory, 0, 0, math.MaxInt32,
			"How many entries the DCS key `history` keeps; 0 keeps all."),
		boolean("check_timeline", &s.CheckTimeline, false,
			"If true, a standby on an older timeline than the cluster's is not promoted automatically."),
		seconds("primary_start_timeout", &s.PrimaryStartTimeout, 300, 0, MaxSeconds,
			"How long a crashed primary may take to start before a standby takes over; with 0, a standby takes over at once.",
		).formerly("master_start_timeout"),
		seconds("primary_race_backoff", &s.PrimaryRaceBackoff, 2, 0, MaxSeconds,
			"If the leader key is gone but WAL still arrives from the old primary, how long the standbys delay the "+
				"election. It applies to an old primary that has no guard, such as one that runs Patroni."),
		seconds("tanist.handover_timeout", &s.HandoverTimeout, 5, 1, 3600,
			"In a switchover or a shutdown, how long the leader waits for a standby to receive the last WAL of the "+
				"stopped primary.",
		).zeroIsDefault(),
		seconds("tanist.drain_timeout", &s.DrainTimeout, 2, 0, 20,
			"How long a planned stop of the primary waits for [routers](applications.md) to finish their transactions. If no router is connected, it does not wait."),
		boolean("failsafe_mode", &s.Failsafe, false,
			"Keeps the primary running while the DCS is unreachable ([failsafe mode](failsafe.md))."),
		megabytes("tanist.keep_diverged", &s.Postgres.KeepDiverged, 1024, 0, 1<<20,
			"How much [discarded WAL](operations.md#rows-that-were-lost-with-a-former-leader) to keep in `DATADIR.diverged`; 0 keeps none."),
		boolean("pause", &s.Paused, false,
			"Maintenance mode; `tanistctl pause` sets it."),
	), topic("synchronous",
		boolean("synchronous_mode_strict", &s.Sync.Strict, false,
			"If true, commits wait when no synchronous standby is available, instead of becoming asynchronous."),
		integer("synchronous_node_count", &s.Sync.Count, 1, 0, math.MaxInt32,
			"How many standbys a commit waits for; 0 means 1.").zeroIsDefault(),
		integer("maximum_lag_on_syncnode", &s.Sync.MaxLag, -1, -1, math.MaxInt64,
			"A synchronous standby that lags by more than this is replaced by another standby; -1 allows any lag.",
		).zeroIsDefault().typeShown("bytes"),
		seconds("primary_stop_timeout", &s.PrimaryStopTimeout, 0, 0, MaxSeconds,
			"How long a fast shutdown of the primary waits for sessions to exit before it becomes an immediate one. With 0, it waits until no session has exited for `ttl` seconds (at least 30 s).",
		).formerly("master_stop_timeout"),
		seconds("tanist.catch_up_timeout", &s.Sync.CatchUp, 0, 1, MaxSeconds,
			"How long a primary that restarted after a crash [waits for its standbys](../internals/safety/crash.md#a-crash-in-synchronous-mode) before it hands over to one.",
		).zeroIsDefault().defaultShown("30"),
		text("tanist.synchronous_per", &s.Sync.Per, "",
			"The name of a tag, such as `region`. The leader then prefers synchronous standbys in other regions than "+
				"its own, and each in a different region."),
		boolean("tanist.demand_synchronous_commit", &s.Sync.Demand, false,
			"If true, the leader's `/health` returns 503 while some commits do not wait for a standby because "+
				"`synchronous_commit` was lowered."),
	), topic("slots",
		seconds("member_slots_ttl", &s.Slots.TTL, 1800, 0, MaxSeconds,
			"How long the leader, and each standby that is not tagged `nofailover`, keeps the slot of an absent member."),
		megabytes("tanist.slots_budget", &s.Slots.Budget, 0, 0, 1<<30,
			"How much WAL the replication slots may retain before tanist reports [a "+
				"warning](../slots.md#limit-the-wal-that-slots-keep); 0 sets no budget.",
		).zeroIsDefault().typeShown("MB, or a size such as `20GB`"),
	), topic("standby",
		text("standby_cluster.host", &s.Standby.Host, "",
			"The remote primary's host, or a comma-separated list of hosts."),
		integer("standby_cluster.port", &s.Standby.Port, 5432, 1, 65535,
			"The remote primary's port.").typeShown("integer").defaultShown("5432"),
		text("standby_cluster.primary_slot_name", &s.Standby.Slot, "",
			"The slot to use on the remote primary."),
		text("standby_cluster.restore_command", &s.Standby.RestoreCommand, "",
			"Fetches WAL from the remote cluster's archive.").typeShown("command"),
		text("standby_cluster.archive_cleanup_command", &s.Standby.ArchiveCleanup, "",
			"PostgreSQL's setting of that name.").typeShown("command"),
		text("standby_cluster.recovery_min_apply_delay", &s.Standby.ApplyDelay, "",
			"Delays WAL replay on the leader of the standby cluster."),
	), topic("reinitialization",
		boolean("postgresql.remove_data_directory_on_rewind_failure", &s.Postgres.RemoveOnRewindFailure, false,
			"A member is reinitialized if its rewind fails."),
		boolean("postgresql.remove_data_directory_on_diverged_timelines", &s.Postgres.RemoveOnDiverged, false,
			"A member is reinitialized if it has diverged and cannot be rewound, or [cannot get its WAL](restarts.md#data-is-discarded)."),
	), topic("backups",
		text("postgresql.backup_tool", &s.Postgres.Backup.Name, "",
			"The tool that takes and restores backups: `pgbackrest`, `barman` or `custom`."),
		text("postgresql.backup_tool_command", &s.Postgres.Backup.Command, "",
			"The command that [runs the backup tool](backups.md#backup-tools), if it is not `pgbackrest "+
				"--stanza=SCOPE` or `barman`.",
		).typeShown("command"),
		text("postgresql.barman_server", &s.Postgres.Backup.BarmanServer, "",
			"The cluster's name in Barman, if that is not its `scope`."),
		text("tanist.backups.full", &s.Backups.Full, "",
			"When the leader takes [a full backup](backups.md#the-schedule), such as `0 1 * * 0`.").typeShown("cron"),
		text("tanist.backups.incremental", &s.Backups.Incremental, "",
			"When the leader takes an incremental backup.").typeShown("cron"),
		text("tanist.backups.verify", &s.Backups.Verify, "",
			"When the leader lets a member test that the backup can be restored.").typeShown("cron"),
		text("tanist.backups.timezone", &s.Backups.Timezone, "",
			"The time zone of the backup schedule, such as `Europe/Berlin`.").defaultShown("UTC"),
		seconds("tanist.backups.timeout", &s.Backups.Timeout, 0, 1, MaxSeconds,
			"How long one backup or test restore may take.").zeroIsDefault().defaultShown("86400"),
		text("tanist.backups.command", &s.Backups.Command, "",
			"Takes a backup, [in place of the tool's command](backups.md#the-schedule).").typeShown("command"),
	), topic("hooks",
		text("postgresql.pre_promote", &s.Postgres.PrePromote, "",
			"Runs before a promotion. An exit status other than 0 cancels the promotion, and the member releases the leader key.",
		).typeShown("command"),
		text("postgresql.before_stop", &s.Postgres.BeforeStop, "",
			"Runs before the server is stopped.").typeShown("command"),
	))
}
