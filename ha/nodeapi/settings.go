package nodeapi

import (
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// Settings is everything that may change while a node runs: the cluster's dynamic configuration,
// merged with the local file. It is a value: its maps and slices must not change after it has been
// passed on. Start from ha.DefaultSettings.
type Settings struct {
	TTL          time.Duration // of the leader's session; at least 20 s unless MinimumTTL says less
	LoopWait     time.Duration // heartbeat; at least 1 s
	RetryTimeout time.Duration // timeout of one operation on the store; at least 3 s
	// MinimumTTL is the lower limit of TTL, from tanist.minimum_ttl. Zero means 20 s. If it is set,
	// LoopWait and RetryTimeout may be as low as 1 s.
	MinimumTTL time.Duration
	// WithPatroni holds the timeouts for a cluster that has Patroni members (safety 11.2): at least
	// 20, 1 and 3 s, regardless of MinimumTTL.
	WithPatroni Timeouts

	// MaximumLagOnFailover is how many bytes a candidate may be behind the leader's last known
	// position.
	MaximumLagOnFailover int64
	// CheckTimeline requires a candidate to be on the newest known timeline.
	CheckTimeline bool
	// PrimaryStartTimeout is how long a crashed primary may take to restart in place. With zero it
	// hands over at once.
	PrimaryStartTimeout time.Duration
	// PrimaryRaceBackoff is the longest wait while WAL still arrives from a leader without a guard.
	PrimaryRaceBackoff time.Duration
	// PrimaryStopTimeout is how long the leader's clients and workers may take to end before its
	// stop turns immediate. If it is zero, that happens only when none has ended for a while.
	PrimaryStopTimeout time.Duration
	// HandoverTimeout is how long a standby may take to receive the last WAL of a stopped leader.
	HandoverTimeout time.Duration
	// DrainTimeout is how long a planned stop of a primary waits for routers. Zero: not at all.
	DrainTimeout        time.Duration
	MaxTimelinesHistory int // lines kept in /history; 0: all

	// Site is where this member runs, such as a region or a data center; empty if it has none.
	Site     string `json:",omitempty"`
	Tags     Tags
	Postgres postgres.Settings
	Watchdog WatchdogSettings
	Slots    SlotSettings
	Backups  BackupSettings `json:",omitzero"`

	// Notices describe settings that were adjusted or that this release does not honour. They are
	// shown at each start, in list and in explain.
	Notices        []string
	NoticeKinds    map[string]NoticeKind `json:",omitempty"` // by notice; others are warnings
	Overridden     []string              `json:",omitempty"` // the keys that the NoticeOverride names
	StandbyCluster bool                  // the cluster follows a remote primary, which Standby names
	Standby        StandbySettings       `json:",omitzero"`
	Sync           SyncSettings          `json:",omitzero"`
	// Failsafe is failsafe_mode: a leader that all members still accept continues while the store
	// is unreachable.
	Failsafe bool
	// Fixed means that the dynamic configuration has no effect on this node, so its REST API
	// refuses to change it.
	Fixed  bool `json:",omitempty"`
	Paused bool // maintenance mode is requested
	// PausedUntil is the wall-clock time at which maintenance mode ends, or zero if it has no end.
	PausedUntil time.Time `json:",omitzero"`
	// PausedMembers are the members whose servers are left to their operators, sorted by name. They
	// do not become leader, synchronous standby or a target for reads. A leader that is named here
	// continues leading until it hands over.
	PausedMembers []string `json:",omitempty"`

	// ExtraNames are tls.extra_names of the dynamic configuration, sorted: host names and addresses
	// that every server's certificate must have. Package agent/patroni issues such a certificate.
	ExtraNames []string    `json:",omitempty"`
	Monitor    MonitorUser `json:",omitzero"`
}

// MonitorUser is a user of the REST API for routers and monitoring tools. It cannot send commands.
type MonitorUser struct {
	Username       string // empty if there is none
	PasswordSHA256 string // in lower-case hexadecimal digits
}

// WatchdogMode says what a node does about its watchdog.
type WatchdogMode string

// Modes of the watchdog.
const (
	WatchdogOff       WatchdogMode = ""          // the watchdog is not used
	WatchdogAutomatic WatchdogMode = "automatic" // the watchdog is armed if possible
	WatchdogRequired  WatchdogMode = "required"  // a node that cannot arm it does not lead
)

// WatchdogSettings say how the watchdog is used.
type WatchdogSettings struct {
	Mode WatchdogMode
	// SafetyMargin is the minimum time between the reset of the machine and the end of the leader's
	// session: the device's timeout is the ttl minus this. A negative value means half of the ttl.
	SafetyMargin time.Duration
}

// Timeouts are the times that decide how fast a failure is noticed.
type Timeouts struct{ TTL, LoopWait, RetryTimeout time.Duration }

// Tags are the member's own tags. Set one in its field, or in All under its name in a file, such as
// "nofailover". The node obeys and publishes both forms, and its status shows the tag in both.
//
// A flag is on if either form sets it. ReplicateFrom and the priorities override All, but a
// priority of 0 or 1 in a field counts as not set. A negative priority turns its flag on.
type Tags struct {
	// NoFailover bars the member from being promoted. The others do not wait for it in an election,
	// and prefer another synchronous standby. A member that is the primary already remains so.
	NoFailover       bool
	FailoverPriority int            // the higher one wins at equal positions; 1 unless set
	NoLoadBalance    bool           // /replica returns 503
	CloneFrom        bool           // new members prefer to clone this one
	NoSync           bool           // it is never a synchronous standby
	SyncPriority     int            // the higher one is preferred as synchronous standby; 1 unless set
	NoStream         bool           // it gets WAL only from the archive
	ReplicateFrom    string         // the member to stream from, instead of the leader
	All              map[string]any // all tags by name, including custom ones
}

// SyncSettings say how commits are replicated.
type SyncSettings struct {
	Mode   synchronous.Mode `json:",omitempty"` // synchronous_mode; "" is Off
	Strict bool             `json:",omitempty"` // synchronous_mode_strict: without a standby, commits wait
	Count  int              `json:",omitempty"` // synchronous_node_count
	MaxLag int64            `json:",omitempty"` // maximum_lag_on_syncnode in bytes; no limit unless positive
	Per    string           `json:",omitempty"` // the tag by which synchronous standbys are spread, such as a region
	Demand bool             `json:",omitempty"` // a lowered synchronous_commit fails the leader's /health
	// CatchUp is how long a primary that restarted after a crash waits for its standbys before it
	// hands over to one. Zero means 30 s.
	CatchUp time.Duration `json:",omitempty"`
	// CrossSite is synchronous_cross_site. Unless it is "" or any, Per has no effect.
	CrossSite synchronous.CrossSite `json:",omitempty"`
}

// CrossSiteFor is CrossSite as a primary in that site applies it. One without a site cannot apply
// it. In strict mode a restriction stays in force nevertheless, so that commits wait.
func (s SyncSettings) CrossSiteFor(site string) synchronous.CrossSite {
	if s.CrossSite == "" || site == "" && !(s.Strict && s.CrossSite.Restricts()) {
		return synchronous.AnySite
	}
	return s.CrossSite
}

// Permits reports whether a standby may be synchronous, given its site and the primary's.
func (s SyncSettings) Permits(primary, standby string) bool {
	return s.CrossSiteFor(primary).Permits(primary, standby)
}

// On reports whether commits are replicated synchronously.
func (s SyncSettings) On() bool { return s.Mode != "" && s.Mode != synchronous.Off }

// StandbySettings name the primary of another cluster, and its archive.
type StandbySettings struct {
	Host           string `json:",omitempty"` // or several, with commas between them
	Port           int    `json:",omitempty"`
	Slot           string `json:",omitempty"` // our replication slot on that server
	RestoreCommand string `json:",omitempty"`
	ArchiveCleanup string `json:",omitempty"`
	ApplyDelay     string `json:",omitempty"` // recovery_min_apply_delay of the standby leader
	// Methods clone that server, or its backup, for the standby leader. The default is
	// pg_basebackup.
	Methods []postgres.ReplicaMethod `json:",omitempty"`
}

// SlotSettings say which replication slots there are, and for how long.
type SlotSettings struct {
	// TTL is member_slots_ttl: how long the slot of an absent member is kept. Zero drops it at
	// once.
	TTL       time.Duration
	Permanent []PermanentSlot // the key slots, sorted by name
	Ignore    []SlotMatcher   // ignore_slots: the agent never drops these
	// Budget is how many bytes of WAL the slots may retain before list warns. With zero, only the
	// disk space counts.
	Budget int64 `json:",omitempty"`
}

// PermanentSlot is a slot that the configuration names. It exists even while it has no consumer.
type PermanentSlot struct {
	postgres.NamedSlot
	ClusterType string `json:",omitempty"` // "primary" or "standby": only in a cluster of that kind
}

// SlotMatcher selects slots that the agent leaves alone. A slot must match all fields, and an empty
// field matches anything.
type SlotMatcher struct {
	Name     string `json:",omitempty"`
	Type     string `json:",omitempty"` // "physical" or "logical"
	Database string `json:",omitempty"`
	Plugin   string `json:",omitempty"`
}

// Parse turns the dynamic configuration (raw JSON of /config, nil if absent) and the local file
// into Settings. An invalid value is replaced by its default and reported in Settings.Notices.
// After an error, the previous settings stay in effect.
//
// TTL, LoopWait, RetryTimeout and HandoverTimeout of 0 stand for those of ha.DefaultSettings.
type Parse func(raw []byte) (Settings, error)

// NoticeKind classifies a notice that is no warning.
type NoticeKind string

// The kinds of notices.
const (
	// NoticeHarmless is about an old name, or a key that only tunes Patroni itself or its log.
	// Stock files have such keys, and the cluster loses nothing by them.
	NoticeHarmless NoticeKind = "harmless"
	// NoticeOverride says that a member's file overrides the dynamic configuration.
	NoticeOverride NoticeKind = "override"
)
