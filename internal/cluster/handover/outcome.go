package handover

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Result is what has become of a request.
type Result int

// The results.
const (
	Pending   Result = iota
	Done             // the candidate leads, or anybody if none was named
	Elsewhere        // another member than the candidate leads
	Failed           // the request is gone, and the leader is the same
)

// Outcome says what became of a request, by the cluster before and after it was written. To hold
// the leader key is not enough: the promotion may still fail, or be forbidden by pre_promote.
func Outcome(before, after dcs.Cluster, req Request) (result Result, sentence string) {
	name, did, done := "Switchover", "Switched", "switched"
	if req.Action == Failover {
		name, did, done = "Failover", "Failed", "failed"
	}
	switch now := leader(after); {
	case now == leader(before) && after.Failover == nil:
		return Failed, name + " failed"
	case now == leader(before) || !runsAsLeader(after):
		return Pending, name + " status unknown"
	case req.Candidate != "" && req.Candidate != now:
		return Elsewhere, did + ` over to "` + now + insteadOf + req.Candidate + `"`
	default:
		return Done, "Successfully " + done + ` over to "` + now + `"`
	}
}

const insteadOf = `" instead of "`

// WentElsewhere reports whether a member's answer is that of the result Elsewhere. Its status is
// 200, as with Patroni.
func WentElsewhere(sentence string) bool { return strings.Contains(sentence, insteadOf) }

func runsAsLeader(c dcs.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
		leads := m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RoleStandbyLeader
		return m.Name == leader(c) && leads && m.Data.State == dcs.StateRunning
	})
}

// Patience is how long the members may take to act on a request.
func Patience(loopWait time.Duration) time.Duration { return 2 * max(10*time.Second, loopWait) }
