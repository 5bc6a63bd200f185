package handover

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Result is the outcome of a request.
type Result int

// The results.
const (
	Pending   Result = iota
	Done             // the candidate leads, or any other member if none was named
	Elsewhere        // a member other than the candidate leads
	Failed           // the request is gone, and the leader is the same
)

// Outcome determines the result of a request from the cluster before and after it was written.
// Holding the leader key is not enough: the promotion may still fail, or pre_promote may forbid it.
func Outcome(before, after dcs.Cluster, req Request) (result Result, sentence string) {
	name, did, done := "Switchover", "Switched", "switched"
	if req.Action == Failover {
		name, did, done = "Failover", "Failed", "failed"
	}
	switch now := after.LeaderName(); {
	case now == before.LeaderName() && after.Failover == nil:
		return Failed, name + " failed"
	case now == before.LeaderName() || !runsAsLeader(after):
		return Pending, name + " status unknown"
	case req.Candidate != "" && req.Candidate != now:
		return Elsewhere, did + ` over to "` + now + insteadOf + req.Candidate + `"`
	default:
		return Done, "Successfully " + done + ` over to "` + now + `"`
	}
}

const insteadOf = `" instead of "`

// WentElsewhere reports whether a member's response stands for the result Elsewhere. Only the text
// shows that: its status is 200, and it may come from Patroni.
func WentElsewhere(sentence string) bool { return strings.Contains(sentence, insteadOf) }

func runsAsLeader(c dcs.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
		leads := m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RoleStandbyLeader
		return m.Name == c.LeaderName() && leads && m.Data.State == dcs.StateRunning
	})
}

// Timeout is how long the members may take to act on a request.
func Timeout(loopWait time.Duration) time.Duration { return 2 * max(10*time.Second, loopWait) }

// WaitsWithoutLeader reports whether c has a request for now, and no leader key. Nobody may clear
// that request for a long time, and it decides the next election.
func WaitsWithoutLeader(c dcs.Cluster) bool {
	return c.Leader == nil && c.Failover != nil && c.Failover.ScheduledAt == nil
}
