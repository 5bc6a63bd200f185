package restjson

import (
	"encoding/json"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/postgres"
)

// Status is the response of GET /patroni, and the body of GET on a health endpoint.
type Status struct {
	State               dcs.State `json:"state"`
	PostmasterStartTime string    `json:"postmaster_start_time,omitempty"`
	Role                dcs.Role  `json:"role"`
	ServerVersion       int       `json:"server_version,omitempty"`
	// XLog is nil if the server did not respond. Peers then count the member as unreachable.
	XLog                 *XLog                        `json:"xlog,omitempty"`
	SyncStandby          bool                         `json:"sync_standby,omitempty"`
	QuorumStandby        bool                         `json:"quorum_standby,omitempty"`
	Timeline             uint32                       `json:"timeline,omitempty"`
	ReplicationState     string                       `json:"replication_state,omitempty"`
	Replication          []Replication                `json:"replication,omitempty"`
	Pause                bool                         `json:"pause,omitempty"`
	ClusterUnlocked      bool                         `json:"cluster_unlocked,omitempty"`
	FailsafeModeIsActive bool                         `json:"failsafe_mode_is_active,omitempty"`
	DCSLastSeen          int64                        `json:"dcs_last_seen"` // Unix seconds
	Tags                 map[string]any               `json:"tags,omitempty"`
	Site                 string                       `json:"site,omitempty"`
	SystemID             string                       `json:"database_system_identifier,omitempty"`
	PendingRestart       bool                         `json:"pending_restart,omitempty"`
	PendingRestartReason map[string]dcs.PendingChange `json:"pending_restart_reason,omitempty"`
	Patroni              Agent                        `json:"patroni"`
	ScheduledRestart     json.RawMessage              `json:"scheduled_restart,omitempty"`
	WatchdogFailed       bool                         `json:"watchdog_failed,omitempty"`

	Tanist      string `json:"tanist,omitempty"`       // release of the agent
	TanistStart string `json:"tanist_start,omitempty"` // random id of its run
	// TanistWatchdog is the state of the watchdog, if one is configured.
	TanistWatchdog string `json:"tanist_watchdog,omitempty"`
	// TanistLeads means that the agent may let its server write, even while the server is down.
	TanistLeads bool `json:"tanist_leads,omitempty"`
	// TanistUnswept means that the primary has crashed, and leftover backends may still commit.
	TanistUnswept bool `json:"tanist_unswept,omitempty"`
	// TanistUnfit lists why the member is unfit to become the primary, or to follow a new one.
	TanistUnfit []dcs.UnfitReason `json:"tanist_unfit,omitempty"`
	// TanistAwaits names the member that this one lets go first in an election.
	TanistAwaits string `json:"tanist_awaits,omitempty"`
	// TanistCauseKind classifies TanistCause: "start-timeout", "switchover" or "other".
	TanistCauseKind string `json:"tanist_cause_kind,omitempty"`
	// TanistAge is the age in seconds of the observation behind this response.
	TanistAge      float64            `json:"tanist_age,omitempty"`
	TanistCause    string             `json:"tanist_cause,omitempty"`    // why it last stopped leading
	TanistReason   string             `json:"tanist_reason,omitempty"`   // the reason for its current decision
	TanistAils     []postgres.Ailment `json:"tanist_ails,omitempty"`     // problems of the server and its disks
	TanistTask     string             `json:"tanist_task,omitempty"`     // the running task on the server
	TanistProgress string             `json:"tanist_progress,omitempty"` // the progress of that task
	TanistWAL      WALState           `json:"tanist_wal,omitempty"`      // what XLog proves
	TanistTimeline uint32             `json:"tanist_timeline,omitempty"` // the timeline, if Timeline is omitted
	TanistReplaced bool               `json:"tanist_replaced,omitempty"` // no XLog: the data were replaced

	// TanistLeaving and TanistNoStore say that the agent would not take the leader key: it is
	// shutting down, or its last request did not reach the store.
	TanistLeaving bool `json:"tanist_leaving,omitempty"`
	TanistNoStore bool `json:"tanist_no_store,omitempty"`

	TanistDelayed       bool   `json:"tanist_delayed,omitempty"`        // its replay is delayed on purpose
	TanistCloneFailures int    `json:"tanist_clone_failures,omitempty"` // how many clones have failed in a row
	TanistCloneProblem  string `json:"tanist_clone_problem,omitempty"`  // why the last clone failed

	// TanistLoginAge is how many seconds before the observation the agent last opened a new
	// session. It is omitted if that is unknown, or if a later attempt has failed.
	TanistLoginAge float64 `json:"tanist_login_age,omitempty"`
	// TanistDiskProbeAge is how many seconds before the observation the last completed test of the
	// disks began. Releases before 0.7.0 omit it.
	TanistDiskProbeAge float64 `json:"tanist_disk_probe_age,omitempty"`

	// TanistFindings are what an operator should know about this member, the most urgent first.
	TanistFindings []finding.Finding `json:"tanist_findings,omitempty"`

	// TanistLogicalSlots are the usable logical slots of the server. It is nil if they are unknown
	// or if wal_level allows none and the leader has none.
	TanistLogicalSlots []string `json:"tanist_logical_slots,omitzero"`
}

// WALState says what a member's position proves. Patroni and releases before 0.3.0 send none.
type WALState string

// States of a member's WAL.
const (
	WALExact      WALState = "exact"       // its WAL ends there
	WALLowerBound WALState = "lower bound" // it may have more
	WALNone       WALState = "none"        // it has no position, and no data with which it could lead
)

// Agent names the responding agent. Version is the Patroni version that it is compatible with, as
// three plain numbers.
type Agent struct {
	Version string `json:"version"`
	Scope   string `json:"scope"`
	Name    string `json:"name"`
}

// Replication is one WAL sender.
type Replication struct {
	User         string  `json:"usename"`
	Application  string  `json:"application_name"`
	ClientAddr   *string `json:"client_addr"` // nil: a unix socket
	State        string  `json:"state"`
	SyncState    string  `json:"sync_state"`
	SyncPriority int     `json:"sync_priority"`
}

// XLog is the position of the server: Location of a primary, the others of a standby.
type XLog struct {
	Location          *uint64 `json:"location"`
	Received          uint64  `json:"received_location"`
	Replayed          uint64  `json:"replayed_location"`
	ReplayedTimestamp *string `json:"replayed_timestamp"` // nil: nothing replayed yet
	Paused            bool    `json:"paused"`
}

// MarshalJSON writes the form of a primary or of a standby.
func (x XLog) MarshalJSON() ([]byte, error) {
	if x.Location != nil {
		return json.Marshal(struct {
			Location uint64 `json:"location"`
		}{*x.Location})
	}
	type standby struct { // without Location
		Received          uint64  `json:"received_location"`
		Replayed          uint64  `json:"replayed_location"`
		ReplayedTimestamp *string `json:"replayed_timestamp"`
		Paused            bool    `json:"paused"`
	}
	return json.Marshal(standby{x.Received, x.Replayed, x.ReplayedTimestamp, x.Paused})
}
