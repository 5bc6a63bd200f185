package ha

import (
	"context"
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

// Prompter is an optional interface of [Peers]. Without it, standbys are only polled.
type Prompter interface {
	// Prompt is Poll of one member, which also gets the command [CheckStream].
	Prompt(ctx context.Context, m dcs.Member) PeerAnswer
}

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

func (n *Node) prompt(ctx context.Context, a PromptPeer) PeerAnswer {
	p, ok := n.cfg.Peers.(Prompter)
	if !ok {
		return n.poll(ctx, PollPeer(a))
	}
	answer := p.Prompt(ctx, a.Member)
	answer.Name = a.Member.Name
	return answer
}

// syncOldSender ends a WAL sender that commits wait for, when its standby has given up the
// connection. The sender would learn that only by TCP's next retransmission, and holds the slot.
func syncOldSender(now time.Time, v *View) Verdict {
	if !v.seesWaitingCommits() {
		return pass("no commit is known to wait")
	}
	senders := v.memberSenders()
	for _, s := range senders {
		if s.PID != 0 && v.givenUp(now, s, senders) {
			t := postgres.Task{
				Kind: postgres.TaskEndSender, Sender: s.PID, End: s.Flush, Receivers: []string{s.Application},
			}
			return act(s.Application+" has given up its stalled connection: ending the WAL sender", RunTask{Task: t})
		}
	}
	return pass("no standby has given up a stalled connection")
}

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

// syncPrompt prompts the standbys that stand still, while commits wait and no other standby can
// take their place. One whose link works again then reconnects.
func syncPrompt(now time.Time, v *View) Verdict {
	if !v.seesWaitingCommits() {
		return pass("no commit is known to wait")
	}
	senders := v.memberSenders()
	blocks := func(s postgres.Sender) bool {
		p := v.Standbys[s.Application]
		return acknowledges(s) && p.still(v.Local.Sent) && v.holdsUpCommits(s) && !v.overtaken(p)
	}
	if !slices.ContainsFunc(senders, blocks) {
		return pass("no stalled standby holds up commits")
	}
	for _, s := range senders {
		m, peer := findMember(&v.Store.Cluster, s.Application), v.Peers[s.Application]
		stalled := m != nil && s.PID != 0 && v.Standbys[m.Name].still(v.Local.Sent)
		if stalled && peer.Asking == 0 && !v.before(now, peer.Sent.Add(promptPause)) {
			return act("commits wait, and the stream of "+m.Name+" stands still", PromptPeer{*m})
		}
	}
	return pass("the stalled standbys were prompted a moment ago")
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
		if !ended.IsZero() && v.Standbys[name].Flush == 0 && v.before(now, ended.Add(reconnectTime)) {
			return name
		}
	}
	return ""
}

// followReconnect replaces a silent replication connection when the leader reports that commits
// wait. The standby must have replayed all its WAL, or PostgreSQL would start no new receiver.
func followReconnect(now time.Time, v *View) Verdict {
	l, last := &v.Local, v.last(postgres.TaskReconnect)
	switch {
	case l.Prompted.IsZero() || now.Sub(l.Prompted) > time.Second || l.Sent.Before(l.Prompted):
		return pass("the leader does not report a stalled stream")
	case !v.awaitsWAL() || l.Obs.SQL.Receiver == nil || !l.Obs.SQL.Receiver.Silent || l.Upstream == nil:
		return pass("the standby gets WAL, is busy with it, or has no stream")
	case last != nil && last.Fault == nil && last.Task.End == l.Obs.SQL.Received && now.Sub(last.At) < reconnectAgain:
		return pass("reconnecting did not help")
	case last != nil && last.Fault != nil && now.Sub(last.At) < time.Second:
		return pass("reconnecting failed a moment ago: " + last.Fault.Text)
	}
	t := postgres.Task{Kind: postgres.TaskReconnect, Upstream: l.Upstream, End: l.Obs.SQL.Received}
	return act("commits wait, and the stream from "+l.Upstream.Name+" is silent: reconnecting", RunTask{Task: t})
}

// touchesOnlyConnections reports whether a task leaves the server's state and role as they are.
func touchesOnlyConnections(kind postgres.TaskKind) bool {
	return kind == postgres.TaskReconnect || kind == postgres.TaskEndSender
}
