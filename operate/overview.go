package operate

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// Overview is what tanistctl list shows of a cluster.
type Overview struct {
	Name    string
	Leader  string   // the member that holds the leader key; empty if none does
	Members []Member // sorted by name

	Paused         bool      // maintenance mode is on
	PausedUntil    time.Time // when it ends by itself; zero if it does not
	Synchronous    bool      // synchronous_mode is on, or quorum
	StandbyCluster bool      // it follows another cluster, and takes no writes
	SwitchoverAt   time.Time // when a switchover is scheduled; zero if none is

	// Findings are what an operator should know, the most urgent first. They are those that
	// the members have published; [Cluster.Doctor] finds more.
	Findings []finding.Finding
}

// Member is one member in an [Overview], as its agent has last published it.
type Member struct {
	Name string
	Site string // empty if it has none
	Role Role
	// State is the column of tanistctl list: "streaming", "running", "stopped", "not following" and
	// so on.
	State    string
	Host     string // of PostgreSQL
	Port     int
	APIURL   string
	Timeline uint32 // zero if unknown
	// Lag is how many bytes of WAL a standby has not replayed. It is nil if that is unknown, and
	// for the leader.
	Lag *uint64
	// PendingRestart is true if settings wait for a restart of its server.
	PendingRestart bool
	Paused         bool // this member alone is in maintenance
}

// Role is a member's part in its cluster.
type Role string

// The roles.
const (
	Leader        Role = "leader"
	StandbyLeader Role = "standby_leader" // the leader of a standby cluster
	SyncStandby   Role = "sync_standby"
	QuorumStandby Role = "quorum_standby"
	Replica       Role = "replica" // an asynchronous standby
)

// Overview reads the store once, and asks no member.
func (c *Cluster) Overview(ctx context.Context) (Overview, error) {
	keys, err := c.load(ctx)
	if err != nil {
		return Overview{}, err
	}
	return overviewOf(c.name, keys, c.now()), nil
}

// Events returns the latest changes of leader, the oldest first: when, why, and how long each took.
func (c *Cluster) Events(ctx context.Context) ([]dcs.Event, error) {
	keys, err := c.load(ctx)
	return slices.Clone(keys.Events), err
}

func overviewOf(name string, keys dcs.Cluster, now time.Time) Overview {
	settings := overview.InForce(keys)
	o := Overview{
		Name: name, Leader: keys.LeaderName(),
		Paused: settings.Paused, PausedUntil: settings.PausedUntil,
		Synchronous: settings.Sync.On(), StandbyCluster: settings.StandbyCluster,
		Findings: overview.FindingsAt(now, keys),
	}
	if f := keys.Failover; f != nil && f.ScheduledAt != nil {
		o.SwitchoverAt = *f.ScheduledAt
	}
	for _, row := range overview.Of(name, keys).Members {
		m := Member{
			Name: row.Name, Site: row.Site, Role: Role(row.Role), State: row.State,
			Host: row.Host, Port: row.Port, APIURL: row.APIURL, Timeline: row.Timeline,
			PendingRestart: row.PendingRestart, Paused: slices.Contains(settings.PausedMembers, row.Name),
		}
		if lag := row.ReplayLag; lag != nil && lag.Known {
			m.Lag = &lag.Bytes
		}
		o.Members = append(o.Members, m)
	}
	return o
}
