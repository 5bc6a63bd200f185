package ha

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// After a partition, a replication connection stays silent until TCP's next retransmission, which
// may take as long again as the partition. Commits would wait for that, so the connection is
// replaced. The leader prompts the standby's agent. That one ends its WAL receiver once it has shown
// that a new connection works. Then the leader ends the old sender, which still holds the slot.
// Nothing is ended while the link is cut.

const (
	// promptPause is the time between two prompts of one standby.
	promptPause = 250 * time.Millisecond
	// reconnectTime is how long a standby may take to stream again after its old sender was ended.
	reconnectTime = 3 * time.Second
	// reconnectAgain is how long a standby that got no WAL since its last attempt is left alone.
	// Over a very slow link, one message may take that long.
	reconnectAgain = time.Minute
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

func (CheckStream) command()                 {}
func (CheckStream) reply(a Answer) LookReply { return Look{}.reply(a) }

// givenUp reports whether a standby that was prompted no longer uses this sender: it says that it
// has no stream, or it has another sender, as is possible without a slot.
func (v *View) givenUp(now time.Time, s postgres.Sender, senders []postgres.Sender) bool {
	peer, progress := v.Peers[s.Application], v.Standbys[s.Application]
	if s.State != "streaming" || peer.Prompted.IsZero() || now.Sub(peer.Prompted) > reconnectTime {
		return false
	}
	if progress.still(v.Local.Sent) && peer.Answer.NotStreaming && !peer.Old && peer.AskedAt.After(progress.Since) {
		return true
	}
	return slices.ContainsFunc(senders, func(other postgres.Sender) bool {
		return other.Application == s.Application && other.ClientAddr == s.ClientAddr && other.Flush > s.Flush
	})
}

// seesWaitingCommits reports whether the last observation is current, and shows a commit that waits
// for a standby.
func (v *View) seesWaitingCommits() bool {
	sql := v.Local.Obs.SQL
	return v.primary() && sql != nil && sql.CommitsWait && !v.observedBeforeTask()
}

// reconnecting names a standby whose old sender was just ended, and that does not stream yet. The
// list stays as it is meanwhile: without that standby, commits might become asynchronous.
func (v *View) reconnecting(now time.Time) string {
	for i := range v.Store.Cluster.Members {
		name := v.Store.Cluster.Members[i].Name
		ended := v.Peers[name].SenderEnded
		back := v.Standbys[name].Flush != 0 && v.Task == nil && !v.observedBeforeTask()
		if !ended.IsZero() && !back && v.before(now, ended.Add(reconnectTime)) {
			return name
		}
	}
	return ""
}

// touchesOnlyConnections reports whether a task leaves the server's state and role as they are.
func touchesOnlyConnections(kind postgres.TaskKind) bool {
	return kind == postgres.TaskReconnect || kind == postgres.TaskEndSender
}
