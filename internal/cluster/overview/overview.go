// Package overview converts the store's data about a cluster into what operators see. The response
// of GET /cluster and the tables of tanistctl list and topology come from the same values, named as
// in Patroni 4.1.
package overview

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// Cluster is one cluster as people see it. Its JSON is the body of GET /cluster.
type Cluster struct {
	Members   []Member    `json:"members"` // sorted by name
	Pause     bool        `json:"pause,omitempty"`
	Scheduled *Switchover `json:"scheduled_switchover,omitempty"`
	Scope     string      `json:"scope,omitempty"`
	// PauseUntil is when the pause ends by itself, or empty if it does not.
	PauseUntil string `json:"tanist_pause_until,omitempty"`
}

// Member is one row. The positions are nil for the leader, which has no lag.
type Member struct {
	Name string `json:"name"`
	// Role is leader, standby_leader, sync_standby, quorum_standby or replica.
	Role string `json:"role"`
	// State is the replication state if there is one, or else the server's state.
	State                string                       `json:"state"`
	APIURL               string                       `json:"api_url"`
	Host                 string                       `json:"host,omitempty"`
	Port                 int                          `json:"port,omitempty"`
	Timeline             uint32                       `json:"timeline,omitempty"`
	PendingRestart       bool                         `json:"pending_restart,omitempty"`
	PendingRestartReason map[string]dcs.PendingChange `json:"pending_restart_reason,omitempty"`
	ScheduledRestart     json.RawMessage              `json:"scheduled_restart,omitempty"`
	Tags                 map[string]any               `json:"tags,omitempty"`
	Site                 string                       `json:"site,omitempty"`
	ReceiveLag           *Lag                         `json:"receive_lag,omitempty"`
	ReceiveLSN           *LSN                         `json:"receive_lsn,omitempty"`
	ReplayLag            *Lag                         `json:"replay_lag,omitempty"`
	ReplayLSN            *LSN                         `json:"replay_lsn,omitempty"`
	Lag                  *Lag                         `json:"lag,omitempty"`
	LSN                  *LSN                         `json:"lsn,omitempty"`
}

// Leads reports whether the member holds the leader key.
func (m Member) Leads() bool { return m.Role == "leader" || m.Role == "standby_leader" }

// Switchover is a scheduled switchover.
type Switchover struct {
	At   string `json:"at"`
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

// LSN is a position that may be unknown (zero).
type LSN postgres.LSN

// String prints the position, or "unknown".
func (l LSN) String() string {
	if l == 0 {
		return "unknown"
	}
	return postgres.LSN(l).String()
}

// MarshalJSON writes the text form.
func (l LSN) MarshalJSON() ([]byte, error) { return json.Marshal(l.String()) }

// Lag is a distance in bytes that may be unknown.
type Lag struct {
	Bytes uint64
	Known bool
}

// MarshalJSON writes a number, or "unknown".
func (l Lag) MarshalJSON() ([]byte, error) {
	if !l.Known {
		return json.Marshal("unknown")
	}
	return json.Marshal(l.Bytes)
}

// Of describes c, whose name is scope.
func Of(scope string, c dcs.Cluster) Cluster {
	settings := InForce(c)
	out := Cluster{Members: []Member{}, Pause: settings.Paused, Scope: scope}
	if until := settings.PausedUntil; !until.IsZero() {
		out.PauseUntil = isotime.Format(until)
	}
	for _, m := range c.Members {
		out.Members = append(out.Members, memberOf(m, c, &settings))
	}
	slices.SortFunc(out.Members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	if f := c.Failover; f != nil && f.ScheduledAt != nil {
		out.Scheduled = &Switchover{At: isotime.Format(*f.ScheduledAt), From: f.Leader, To: f.Candidate}
	}
	return out
}

// withNumericOffset rewrites the time in a member's scheduled restart with a numeric UTC offset.
// Releases before 0.3.0 write Z.
func withNumericOffset(restart json.RawMessage) json.RawMessage {
	var doc struct{ Schedule string }
	if json.Unmarshal(restart, &doc) != nil {
		return restart
	}
	at, err := time.Parse(time.RFC3339, doc.Schedule)
	if err != nil {
		return restart
	}
	return bytes.Replace(restart, []byte(doc.Schedule), []byte(isotime.Format(at)), 1)
}

func memberOf(m dcs.Member, c dcs.Cluster, settings *ha.Settings) Member {
	d := m.Data
	leads := c.Leader != nil && c.Leader.Name == m.Name
	out := Member{
		Name:                 m.Name,
		Role:                 roleOf(m.Name, leads, c, settings),
		State:                string(d.State),
		APIURL:               d.APIURL,
		Timeline:             d.Timeline,
		PendingRestart:       d.PendingRestart,
		PendingRestartReason: d.PendingRestartReason,
		ScheduledRestart:     withNumericOffset(d.ScheduledRestart),
		Tags:                 d.Tags,
		Site:                 d.Site,
	}
	if out.Role != "leader" && d.ReplicationState != "" {
		out.State = d.ReplicationState
	}
	if leads && d.State == dcs.StateRunning && leaderTakesNoWrites(&c) {
		out.State = "no writes"
	}
	if u, err := url.Parse(d.ConnURL); err == nil {
		out.Host = u.Hostname()
		out.Port, _ = strconv.Atoi(u.Port()) // absent: 0
	}
	if !leads {
		out.ReceiveLSN, out.ReceiveLag = positionAndLag(receivedBy(d), c.Status.Optime)
		out.ReplayLSN, out.ReplayLag = positionAndLag(d.ReplayLSN, c.Status.Optime)
		out.LSN, out.Lag = positionAndLag(d.XLogLocation, c.Status.Optime)
		showOutdated(&out, d)
	}
	return out
}

// receivedBy is the end of the WAL that a standby has got, or 0 if it has not asked for any. After
// a restart PostgreSQL reports the start of a WAL file as received, until new WAL arrives.
func receivedBy(d dcs.MemberData) uint64 {
	if d.ReceiveLSN == 0 {
		return 0
	}
	return max(d.ReceiveLSN, d.XLogLocation)
}

// showOutdated marks a running standby that does not follow the leader. Its lag is then unknown,
// because it may be on another timeline.
func showOutdated(out *Member, d dcs.MemberData) {
	switch {
	case d.State != dcs.StateRunning:
	case d.TanistPaused:
		out.State = "replay paused"
	case d.TanistOutdated != "":
		out.State = "not following"
		out.ReceiveLag, out.ReplayLag, out.Lag = &Lag{}, &Lag{}, &Lag{}
	}
}

func positionAndLag(lsn, leader uint64) (*LSN, *Lag) {
	at := LSN(lsn)
	switch {
	case lsn == 0:
		return &at, &Lag{}
	case leader < lsn:
		return &at, &Lag{Known: true}
	}
	return &at, &Lag{Bytes: leader - lsn, Known: true}
}

func roleOf(name string, leads bool, c dcs.Cluster, settings *ha.Settings) string {
	switch sync := synchronous.KeyOf(c.Sync); {
	case leads && settings.StandbyCluster:
		return "standby_leader"
	case leads:
		return "leader"
	case settings.Sync.On() && sync.Leader != "" && sync.Voters.Has(name):
		if settings.Sync.Mode == synchronous.Quorum {
			return "quorum_standby"
		}
		return "sync_standby"
	}
	return "replica"
}
