package ha

import (
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// PausedTag is the tag that a member of [Settings].PausedMembers publishes, with the value true,
// while its agent does no work on the server.
const PausedTag = rules.PausedTag

// DefaultSettings are the starting point for embedders with their own [Parse]. They are Patroni's:
// ttl 30 s, loop_wait 10 s, retry_timeout 10 s, maximum_lag_on_failover 1 MiB,
// primary_start_timeout 300 s, 5 s for the end of a hand-over, a replication slot for each member,
// kept for 30 minutes after it has gone, the controlled settings of PostgreSQL at their defaults;
// but a server that diverged is rewound (use_pg_rewind). pg_hba.conf stays as initdb makes it,
// which lets no standby of another machine in: see [postgres.Settings].HBA.
func DefaultSettings() Settings { return settings.DefaultSettings() }

// Always is the [Parse] of a node whose settings are s whatever the dynamic configuration says. Its
// REST API refuses PATCH and PUT /config, as they would change nothing; with [Merge] in its place
// they do.
func Always(s Settings) Parse { return settings.Always(s) }

// Merge applies the cluster's dynamic configuration, raw, on top of base. base stays in effect for
// the keys that raw lacks, and an operator's changes in raw count. It is the [Parse] for a program
// that has its settings from code:
//
//	Parse: func(raw []byte) (ha.Settings, error) { return ha.Merge(settings, raw) },
//
// Times of base are taken in whole seconds. base.Site, Tags and Watchdog belong to the node and
// always stay. Keys that do nothing, values that cannot be used and what this release does not
// honour are named in Settings.Notices. An error means that nothing of raw may be used: it is not a
// JSON object, or ttl, loop_wait or retry_timeout is not a whole number.
func Merge(base Settings, raw []byte) (Settings, error) { return settings.Merge(base, raw) }

// PermanentSlot is a slot that the configuration names. It exists whether or not it is used. It has
// a Name, and a Database and Plugin if it is logical. See [nodeapi.PermanentSlot].
type PermanentSlot = nodeapi.PermanentSlot

// SlotMatcher selects slots that are left alone: those that match its Name, Type, Database and
// Plugin. An empty field matches anything.
type SlotMatcher = nodeapi.SlotMatcher

// Parse turns the dynamic configuration (raw JSON of /config, nil if absent) and the local file
// into Settings. A value that cannot be used is replaced by its default and is reported in
// Settings.Notices; an error keeps everything that was in effect.
//
// TTL, LoopWait, RetryTimeout and HandoverTimeout of 0 stand for those of DefaultSettings.
type Parse = nodeapi.Parse

// BackupSettings say when the leader takes and tests backups. See [nodeapi.BackupSettings].
type BackupSettings = nodeapi.BackupSettings

// StandbySettings name the primary of another cluster (Host, Port, Slot) and its archive
// (RestoreCommand). See [nodeapi.StandbySettings].
type StandbySettings = nodeapi.StandbySettings

// Settings is everything that may change while a node runs: the cluster's dynamic configuration,
// merged with the local file. It is a value, whose maps and slices must not change after it was
// handed over. Start from [DefaultSettings]. The main fields are:
//
//   - TTL, LoopWait and RetryTimeout: how fast a failure is noticed.
//   - MaximumLagOnFailover and PrimaryStartTimeout: who may take over, and when.
//   - Postgres: the server's parameters, pg_hba.conf and callbacks ([postgres.Settings]).
//   - Sync, Slots, Watchdog and Tags: see [SyncSettings], [SlotSettings], [WatchdogSettings] and
//     [Tags].
//   - Failsafe, Paused and StandbyCluster: the modes of the cluster.
//   - Notices: the settings that were adjusted or are not honoured.
//
// See [nodeapi.Settings] for all fields.
type Settings = nodeapi.Settings

// WatchdogMode says what a node does about its watchdog.
type WatchdogMode = nodeapi.WatchdogMode

// Modes of the watchdog.
const (
	WatchdogOff       = nodeapi.WatchdogOff
	WatchdogAutomatic = nodeapi.WatchdogAutomatic
	WatchdogRequired  = nodeapi.WatchdogRequired
)

// MonitorUser is a user of the REST API that cannot send commands.
type MonitorUser = nodeapi.MonitorUser

// WatchdogSettings say how the watchdog is used: its Mode, and the SafetyMargin by which it resets
// the machine before the leader's session ends.
type WatchdogSettings = nodeapi.WatchdogSettings

// Timeouts decide how fast a failure is noticed: TTL, LoopWait and RetryTimeout.
type Timeouts = nodeapi.Timeouts

// Tags are the member's own tags. Patroni's are parsed into NoFailover, FailoverPriority,
// NoLoadBalance, CloneFrom, NoSync, SyncPriority, NoStream and ReplicateFrom. All has them by name,
// with custom tags. Either form takes effect and is published. See [nodeapi.Tags].
type Tags = nodeapi.Tags

// RecoveryParameters are settings of standbys, which older files keep in recovery_conf.
var RecoveryParameters = settings.RecoveryParameters

// ReadSettings is for package config, which reads members' files; programs call [Merge]. There is
// no other reader of these keys. Notices are in the report.
func ReadSettings(cluster, member *document.Tree) (Settings, *document.Report) {
	return settings.ReadSettings(cluster, member)
}

// SlotSettings say which replication slots exist (Permanent), which are left alone (Ignore), and
// how long an absent member's slot is kept (TTL). See [nodeapi.SlotSettings].
type SlotSettings = nodeapi.SlotSettings

// SyncSettings say how commits are replicated. Mode is synchronous_mode, Strict is
// synchronous_mode_strict, Count is synchronous_node_count, and MaxLag is maximum_lag_on_syncnode.
// The method On reports whether replication is synchronous. See [nodeapi.SyncSettings].
type SyncSettings = nodeapi.SyncSettings
