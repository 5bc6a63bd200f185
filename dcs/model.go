package dcs

import (
	"encoding/json"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// Cluster is everything the store holds about one cluster, decoded. It is read-only after Load.
type Cluster struct {
	Version         Version // the store's version at the read
	StoreID         string
	Initialize      *Initialize // nil: key absent
	Leader          *Leader     // nil: key absent or empty: the cluster is vacant
	Members         []Member    // sorted by name
	Config          *Config     // nil: absent or not a JSON object
	Status          Status
	Failover        *Failover // nil: absent or empty
	Sync            *Sync     // nil: absent or empty
	History         History
	HistoryVersion  Version
	Failsafe        map[string]string // member name to api_url; nil: absent or garbage
	Events          []Event           // the last changes of leader, oldest first
	Left            []Departure       // members whose agents have shut down cleanly, by name
	Reserved        Reserved
	FailsafeVersion Version
	Upgrade         *Upgrade        `json:",omitempty"` // nil: absent or garbage
	UpgradeRequest  *UpgradeRequest `json:",omitempty"` // nil: absent or garbage; see PendingUpgrade
	Restore         *Restore        `json:",omitempty"` // nil: absent or garbage; see CurrentRestore
	RestoreVersion  Version         `json:",omitempty"`
	RestoreRequest  *RestoreRequest `json:",omitempty"` // nil: absent or garbage; see PendingRestore
	Verified        *Verified       `json:",omitempty"` // nil: absent or garbage
	Backups         *Backups        `json:",omitempty"` // nil: absent or garbage
	BackupsVersion  Version         `json:",omitempty"`
	Renewal         Renewal         `json:",omitzero"`
	Roster          []RosterEntry   `json:",omitempty"` // as stored; see AllMembers
	RosterVersion   Version         `json:",omitempty"`
	Pod             string          `json:",omitempty"` // uid of the pod of the member that has read this; see InPod
	Problems        []string        // sentences about keys that could not be understood, for people
}

// LeaderName returns the holder of the leader key, or "" if there is none.
func (c *Cluster) LeaderName() string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.Name
}

// Member returns the member with that name, or nil. It points into c.Members.
func (c *Cluster) Member(name string) *Member {
	for i := range c.Members {
		if c.Members[i].Name == name {
			return &c.Members[i]
		}
	}
	return nil
}

// APIURLs returns the addresses of the members' REST APIs, the leader's first.
func (c *Cluster) APIURLs() (urls []string) {
	for _, m := range c.Members {
		switch {
		case m.Data.APIURL == "":
		case m.Name == c.LeaderName():
			urls = append([]string{m.Data.APIURL}, urls...)
		default:
			urls = append(urls, m.Data.APIURL)
		}
	}
	return urls
}

// Initialize is the key that decides which node may bootstrap. It is empty during the bootstrap,
// and then holds the system identifier.
type Initialize struct {
	SystemID string
	Entry    Meta
}

// Meta is what the store knows about a key beside its value.
type Meta struct {
	Version Version
	Created Version
	Session string
}

// Leader is the leader key. Its value is a member's name, which proves nothing; Meta.Session does.
type Leader struct {
	Name string
	Meta Meta
}

// Member is one node's own key.
type Member struct {
	Name string
	Meta Meta
	Data MemberData
}

// Role is the role that a member publishes.
type Role string

// The roles of Patroni 4.
const (
	RolePrimary       Role = "primary"
	RolePromoted      Role = "promoted"
	RoleReplica       Role = "replica"
	RoleStandbyLeader Role = "standby_leader"
	RoleDemoted       Role = "demoted"
	RoleUninitialized Role = "uninitialized"
)

// State is the state of PostgreSQL that a member publishes. The strings are Patroni's.
type State string

// The states of Patroni 4 that tanist uses.
const (
	StateInitializing  State = "initializing new cluster"
	StateInitFailed    State = "initdb failed"
	StateCreating      State = "creating replica"
	StateRunning       State = "running"
	StateStarting      State = "starting"
	StateStartFailed   State = "start failed"
	StateRestarting    State = "restarting"
	StateRestartFailed State = "restart failed"
	StateStopping      State = "stopping"
	StateStopped       State = "stopped"
	StateStopFailed    State = "stop failed"
	StateCrashed       State = "crashed"

	StateCustomBootstrap      State = "running custom bootstrap script"
	StateAfterCustomBootstrap State = "starting after custom bootstrap"
)

// MemberData is the JSON of a member key. Unknown fields are ignored; a field of the wrong type is
// treated as absent.
type MemberData struct {
	ConnURL                string                   `json:"conn_url"`
	APIURL                 string                   `json:"api_url"`
	State                  State                    `json:"state"`
	Role                   Role                     `json:"role"`
	Version                string                   `json:"version"`
	ProxyURL               string                   `json:"proxy_url,omitempty"`
	CheckpointAfterPromote *bool                    `json:"checkpoint_after_promote,omitempty"`
	Tags                   map[string]any           `json:"tags,omitempty"`
	PendingRestart         bool                     `json:"pending_restart,omitempty"`
	PendingRestartReason   map[string]PendingChange `json:"pending_restart_reason,omitempty"`
	XLogLocation           uint64                   `json:"xlog_location,omitempty"`
	ReceiveLSN             uint64                   `json:"receive_lsn,omitempty"`
	ReplayLSN              uint64                   `json:"replay_lsn,omitempty"`
	ReplicationState       string                   `json:"replication_state,omitempty"`
	Timeline               uint32                   `json:"timeline,omitempty"`
	ScheduledRestart       json.RawMessage          `json:"scheduled_restart,omitempty"`
	Pause                  bool                     `json:"pause,omitempty"`
	// Site is where the member runs, such as a region. Releases before 0.5.0 publish none.
	Site string `json:"site,omitempty"`
	// Tanist is the tanist version. It marks the member as run by tanist (safety 11.2).
	Tanist string `json:"tanist,omitempty"`
	// TanistTimeline is the timeline of a stopped server, if no leader has reserved it.
	TanistTimeline uint64 `json:"tanist_timeline,omitempty"`
	// TanistFormat is the MemberFormat of the writer, or 0 for the first release.
	TanistFormat uint64 `json:"tanist_format,omitempty"`
	// TanistTTL is the TTL in seconds that was requested for the member's session. No authority or
	// guard of this run of its agent lasts longer.
	TanistTTL uint64 `json:"tanist_ttl,omitempty"`
	// TanistWatchdog is WatchdogArmed, WatchdogFailed or empty.
	TanistWatchdog string `json:"tanist_watchdog,omitempty"`
	// TanistUnfenced is set if no guard would stop the server when the agent dies.
	TanistUnfenced bool `json:"tanist_unfenced,omitempty"`
	// TanistUnopened is set for a standby that admits nobody until it gets more WAL, but can lead.
	TanistUnopened bool `json:"tanist_unopened,omitempty"`
	// TanistLacksLocale is set if the server lacks the locale of a database, and so cannot open it.
	TanistLacksLocale bool `json:"tanist_lacks_locale,omitempty"`
	// TanistUnfit lists why the member is unfit to become the primary, or to follow a new one.
	// Releases before 0.8.0 publish none.
	TanistUnfit []UnfitReason `json:"tanist_unfit,omitempty"`
	// TanistOutdated explains why a standby does not show the leader's data.
	TanistOutdated string `json:"tanist_outdated,omitempty"`
	// TanistPaused is set while WAL replay is paused.
	TanistPaused bool `json:"tanist_paused,omitempty"`
	// TanistLockedOut explains why the server refuses new connections from its agent.
	TanistLockedOut string `json:"tanist_locked_out,omitempty"`
	// TanistLeftOut describes the settings that the server rejects.
	TanistLeftOut string `json:"tanist_left_out,omitempty"`
	// TanistKept describes how much WAL the replication slots retain, if it is a lot.
	TanistKept string `json:"tanist_kept,omitempty"`
	// TanistSlots holds warnings about replication slots, one per line.
	TanistSlots string `json:"tanist_slots,omitempty"`
	// TanistRestart is RestartDue, RestartBegun or empty. Standbys take turns by it.
	TanistRestart string `json:"tanist_restart,omitempty"`
	// TanistCopy is the progress of the copy that fills the data directory, or why it failed.
	TanistCopy string `json:"tanist_copy,omitempty"`
	// TanistAils describes health problems of the server or its disks.
	TanistAils string `json:"tanist_ails,omitempty"`
	// TanistUnarchived explains which WAL files could not be archived, and why.
	TanistUnarchived string `json:"tanist_unarchived,omitempty"`
	// TanistStandbys explains why members are not synchronous.
	TanistStandbys string `json:"tanist_standbys,omitempty"`
	// TanistEarly describes whose commits do not wait for the synchronous standbys.
	TanistEarly string `json:"tanist_early,omitempty"`
	// TanistCause explains why the member last released the leader key.
	TanistCause string `json:"tanist_cause,omitempty"`
	// TanistSwitchover is set if that cause is a switchover. Releases before 0.7.0 do not set it.
	TanistSwitchover bool `json:"tanist_switchover,omitempty"`
	// TanistWroteUntil accompanies TanistCause. It is when the member's server last accepted
	// writes, in Unix milliseconds, or 0 if that is unknown.
	TanistWroteUntil uint64 `json:"tanist_wrote_until,omitempty"`
	// TanistHeir is the successor for which the member released the leader key. The successor has
	// all of the member's WAL.
	TanistHeir string `json:"tanist_heir,omitempty"`
	// TanistPod is the uid of the member's pod, if the store is Kubernetes. The Client sets it.
	TanistPod string `json:"tanist_pod,omitempty"`
	// TanistDirID identifies the member's data directory on its machine, until the next boot.
	// Releases before 0.4.0 publish none.
	TanistDirID string `json:"tanist_dir_id,omitempty"`
	// TanistSettings are settings that the member's program has set in Go, and that differ from
	// /config: a JSON object with the keys of /config. It has only those that tools need, such as
	// synchronous_mode. Releases before 0.8.0 publish none.
	TanistSettings string `json:"tanist_settings,omitempty"`
	// TanistUpgrade is how far the member has got with a requested major upgrade.
	TanistUpgrade UpgradeProgress `json:"tanist_upgrade,omitzero"`
	// TanistFindings are the member's most urgent findings. Releases before 0.3.0 publish none.
	TanistFindings []finding.Finding `json:"tanist_findings,omitempty"`
}

// UnfitReason is one reason why a member is unfit. A later release may add causes and grades.
type UnfitReason struct {
	Cause string `json:"cause"` // such as "reloads-ignored"
	// Grade says what the cause means for a promotion. "ineligible" and "unwritable" keep the
	// member out of an election. "defective", "failed-before" and "degraded" make it a worse
	// choice, and "fit" does not.
	Grade string `json:"grade"`
	// CannotFollow is set if the member would not stream from a new primary.
	CannotFollow bool   `json:"cannot_follow,omitempty"`
	Detail       string `json:"detail,omitempty"` // only in the answer to a poll
}

// MemberFormat is the version of the rules that a member of this release publishes. The first
// release, which publishes none, writes no /sync and elects without it.
const MemberFormat = 2

// The values of MemberData.TanistWatchdog.
const (
	WatchdogArmed  = "armed"  // it is a primary, and the watchdog would reset its machine
	WatchdogFailed = "failed" // it must have one and cannot arm it: it does not lead
)

// The values of MemberData.TanistRestart, for a standby that restarts to copy logical slots.
const (
	RestartDue   = "due"   // it waits for its turn
	RestartBegun = "begun" // it prepares the stop, or stops
)

// PendingChange is one setting that waits for a restart of PostgreSQL.
type PendingChange struct {
	OldValue string `json:"old_value"`
	NewValue string `json:"new_value"`
}

// Config is the dynamic configuration.
type Config struct {
	Version Version
	Raw     json.RawMessage // as found, so that unknown fields and the order of keys survive
}

// Status is the leader's position and the slots it keeps.
type Status struct {
	Optime      uint64            `json:"optime"`
	Slots       map[string]uint64 `json:"slots,omitempty"`
	RetainSlots []string          `json:"retain_slots,omitempty"`
	// CurrentSite is the site of the last leader; empty if it has none.
	CurrentSite string `json:"current_site,omitempty"`
	// Leader is the member whose primary has flushed up to Optime, on Timeline. A standby leader,
	// Patroni and releases before 0.4.0 write neither.
	Leader   string `json:"tanist_leader,omitempty"`
	Timeline uint32 `json:"tanist_timeline,omitempty"`
	// Switches are the last lines of the history of Timeline, while /history lacks them. A leader
	// may be gone before it has written that key.
	Switches History `json:"tanist_switches,omitempty"`
	// UnusedReservation says that Optime is the end of the WAL of Leader, which has handed over,
	// and that no server has accepted writes since. A successor that releases the leader key
	// without a promotion writes the version of its [Reserved] here. The statement is void as soon
	// as that key has another version.
	UnusedReservation Version `json:"tanist_unused_reservation,omitempty"`
}

// Failover is a request: with Leader a switchover, without it a failover.
type Failover struct {
	Version     Version    `json:"-"`
	Leader      string     `json:"leader,omitempty"`
	Candidate   string     `json:"member,omitempty"`
	ScheduledAt *time.Time `json:"scheduled_at,omitempty"`
	// Site is the target of a switchover that Patroni's tools have written without a candidate.
	// tanist's own requests name a member of the site instead.
	Site string `json:"site,omitempty"`
	// AllowSlotLoss lets a switchover go to a candidate that lacks logical slots of the leader.
	AllowSlotLoss bool `json:"tanist_allow_slot_loss,omitempty"`
	// AssumeStopped has the comma-separated names of members that are down, as an operator asserts.
	// Patroni and releases before 0.6.0 ignore it.
	AssumeStopped string `json:"tanist_assume_stopped,omitempty"`
	// AssumedAt is the [Cluster.Version] of the read without a leader that AssumeStopped refers to.
	// The request is void once a member has acquired the leader key after that read.
	AssumedAt Version `json:"tanist_assumed_at,omitempty"`
}

// Sync is the key /sync, in Patroni's format. In synchronous mode the leader writes it, to name the
// standbys that have its acknowledged commits. An election goes by it.
type Sync struct {
	Version Version `json:"-"`
	Leader  string  `json:"leader"`
	Standby string  `json:"sync_standby"` // comma separated
	Quorum  int     `json:"quorum"`
}

// HistoryLine is one timeline switch.
type HistoryLine struct {
	Timeline  uint32
	LSN       uint64
	Reason    string
	Timestamp string // ISO 8601, may be ""
	Leader    string // may be ""
}

// History is the /history key: a JSON array of arrays.
type History []HistoryLine

// Reserved is tanist's own key. Timeline is the highest timeline number that any leader has
// reserved. A promotion reserves the next one in the transaction that acquires the leader key, so
// that two branches never get the same number. (PostgreSQL picks the number from its local files,
// so a node that missed its predecessor's promotion would pick the same one again.)
type Reserved struct {
	Version  Version `json:"-"`
	Timeline uint32  `json:"timeline"`
	// Rebuild is set by [Client.BeginRebuild]. The first reservation clears it.
	Rebuild bool `json:"rebuild,omitempty"`
}
