package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// After a partition, a replication connection stays silent until TCP's next retransmission, which
// may take as long again as the partition. Commits would wait for that, so the connection is
// replaced. The leader prompts the standby's agent, which ends its WAL receiver once it has checked
// that a new connection works. Then the leader ends the old sender, which still holds the slot.
// Nothing is ended while the link is down.

const (
	// promptInterval is the time between two prompts of one standby.
	promptInterval = 250 * time.Millisecond
	// reconnectTimeout is how long a standby may take to stream again after its old sender was
	// ended.
	reconnectTimeout = 3 * time.Second
	// reconnectBackoff is how long a standby that got no WAL since its last attempt is left alone.
	// Over a very slow link, one message may take that long.
	reconnectBackoff = time.Minute
)

// isSenderAbandoned reports whether a standby that was prompted no longer uses this sender: it says
// that it has no stream, or it has another sender, as is possible without a slot.
func isSenderAbandoned(now time.Time, v *state.View, s postgres.Sender, senders []postgres.Sender) bool {
	peer, progress := v.Peers[s.Application], v.Standbys[s.Application]
	if s.State != "streaming" || peer.Prompted.IsZero() || now.Sub(peer.Prompted) > reconnectTimeout {
		return false
	}
	if state.IsStalled(progress, v.Local.Sent) &&
		peer.Answer.NotStreaming && !peer.Old && peer.AskedAt.After(progress.Since) {
		return true
	}
	return slices.ContainsFunc(senders, func(other postgres.Sender) bool {
		return other.Application == s.Application && other.ClientAddr == s.ClientAddr && other.Flush > s.Flush
	})
}

// seesWaitingCommits reports whether the last observation is current, and shows a commit that waits
// for a standby.
func seesWaitingCommits(v *state.View) bool {
	sql := v.Local.Obs.SQL
	return v.IsPrimary() && sql != nil && sql.CommitsWait && !observedBeforeTask(v)
}

// reconnectingStandby names a standby whose old sender was just ended, and that does not stream
// yet. The list stays as it is meanwhile: without that standby, commits might become asynchronous.
func reconnectingStandby(now time.Time, v *state.View) string {
	for i := range v.Store.Cluster.Members {
		name := v.Store.Cluster.Members[i].Name
		ended := v.Peers[name].SenderEnded
		back := v.Standbys[name].Flush != 0 && v.Task == nil && !observedBeforeTask(v)
		if !ended.IsZero() && !back && v.Before(now, ended.Add(reconnectTimeout)) {
			return name
		}
	}
	return ""
}
