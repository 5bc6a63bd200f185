package takeover

import (
	"fmt"

	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// MaxBacklog is how much WAL the candidate of a switchover may have left to replay when the leader
// is stopped. Clients wait for that replay.
const MaxBacklog = 16 << 20

// Backlog is how many bytes of its WAL a standby has not replayed. It is 0 if that is unknown.
func Backlog(a *nodeapi.PeerAnswer) uint64 {
	if !a.InRecovery || a.Replayed == 0 || a.Replayed > a.Position.LSN {
		return 0
	}
	return uint64(a.Position.LSN - a.Replayed)
}

// backlogObjection lets a candidate replay while the leader still serves. A standby leader is not
// stopped for a switchover, and has no clients that write.
func (t *Terms) backlogObjection(a *nodeapi.PeerAnswer) Objection {
	if t.Purpose != Switchover || !t.Replayed || t.Settings.StandbyCluster || Backlog(a) <= MaxBacklog {
		return Objection{}
	}
	return transient(Lagging, fmt.Sprintf("has %d MB of WAL to replay", Backlog(a)>>20))
}
