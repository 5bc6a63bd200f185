package restapi

import (
	"encoding/json"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// StartHeader is the response header of GET /liveness and GET /patroni that carries the random id
// of the agent's run, so that an agent that probes an address knows its own answer.
const StartHeader = "X-Tanist-Start"

// PromiseHeader is the response header of POST /failsafe that tells for how many seconds this
// member will not race for the leader key, counted from its answer. Patroni's members send none.
const PromiseHeader = "X-Tanist-Promise"

// ReasonsHeader is the response header of a refused switchover or failover that tells for each
// member that was considered why it cannot take over, as a JSON object.
const ReasonsHeader = "X-Tanist-Reasons"

// Status is the answer of GET /patroni, and the body of GET on a health endpoint.
type Status struct {
	State               dcs.State `json:"state"`
	PostmasterStartTime string    `json:"postmaster_start_time,omitempty"`
	Role                dcs.Role  `json:"role"`
	ServerVersion       int       `json:"server_version,omitempty"`
	// nil: the server did not answer; peers then count it as unreachable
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
	SystemID             string                       `json:"database_system_identifier,omitempty"`
	PendingRestart       bool                         `json:"pending_restart,omitempty"`
	PendingRestartReason map[string]dcs.PendingChange `json:"pending_restart_reason,omitempty"`
	Patroni              Agent                        `json:"patroni"`
	ScheduledRestart     json.RawMessage              `json:"scheduled_restart,omitempty"`
	WatchdogFailed       bool                         `json:"watchdog_failed,omitempty"`

	Tanist      string `json:"tanist,omitempty"`       // release of the agent
	TanistStart string `json:"tanist_start,omitempty"` // random id of its run
	// what the watchdog does, where one is asked for
	TanistWatchdog string `json:"tanist_watchdog,omitempty"`
	// it has the right to let its server write, also while that is down
	TanistLeads bool `json:"tanist_leads,omitempty"`
	// seconds since the observation that the answer rests on
	TanistAge      float64            `json:"tanist_age,omitempty"`
	TanistCause    string             `json:"tanist_cause,omitempty"`    // why it last stopped leading
	TanistReason   string             `json:"tanist_reason,omitempty"`   // why it does what it does
	TanistAils     []postgres.Ailment `json:"tanist_ails,omitempty"`     // problems of the server and its disks
	TanistTask     string             `json:"tanist_task,omitempty"`     // what is being done with the server
	TanistProgress string             `json:"tanist_progress,omitempty"` // how far that is
	TanistWAL      WALState           `json:"tanist_wal,omitempty"`      // what XLog proves
	TanistTimeline uint32             `json:"tanist_timeline,omitempty"` // Timeline, where that is left out

	TanistDelayed       bool   `json:"tanist_delayed,omitempty"`        // it holds its replay back on purpose
	TanistCloneFailures int    `json:"tanist_clone_failures,omitempty"` // how many copies have failed in a row
	TanistCloneProblem  string `json:"tanist_clone_problem,omitempty"`  // why the last of them did

	// TanistLogicalSlots are the usable logical slots of the server; nil: unknown, or wal_level
	// allows none.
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

// WALStateOf says what the position in an observation proves; "": there is none yet, or it is
// that of a primary.
func WALStateOf(obs postgres.Observation) WALState {
	switch {
	case obs.Closed:
		return WALNone
	case obs.SQL != nil && obs.SQL.LowerBound:
		return WALLowerBound
	case obs.SQL != nil && !obs.SQL.InRecovery:
		return ""
	case obs.SQL != nil:
		return WALExact
	case obs.NeverConsistent, obs.DataDir != "" && obs.DataDir != postgres.DataDirReady:
		return WALNone
	}
	return ""
}

// Agent names the agent that answers. Version is the Patroni version that it is compatible with:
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

// Timestamp prints t as the API shows times: a blank between date and time, microseconds only if
// there are any.
func Timestamp(t time.Time) string {
	t = t.Truncate(time.Microsecond)
	if t.Nanosecond() == 0 {
		return t.Format("2006-01-02 15:04:05-07:00")
	}
	return t.Format("2006-01-02 15:04:05.000000-07:00")
}
