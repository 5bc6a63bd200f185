package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// PromptPeer is PollPeer, and tells a standby that commits wait while its stream stands still.
type PromptPeer struct{ Member dcs.Member }

func (PromptPeer) lane() Lane { return LanePeer }

// Name implements Action.
func (a PromptPeer) Name() string { return "prompt " + a.Member.Name }

func (a PromptPeer) begun(now time.Time, v *View, id uint64) {
	PollPeer(a).begun(now, v, id)
	v.peer(a.Member.Name, func(p *PeerView) { p.Prompted = now })
}

// CheckStream is Look, and asks a standby to replace its replication connection if that is stalled.
// It is only a hint: the standby checks this itself.
type CheckStream struct{}

func (CheckStream) command() {}

func (CheckStream) reply(a Answer) LookReply { return Look{}.reply(a) }

// TouchesOnlyConnections reports whether a task leaves the server's state and role as they are.
func TouchesOnlyConnections(kind postgres.TaskKind) bool {
	return kind == postgres.TaskReconnect || kind == postgres.TaskEndSender
}
