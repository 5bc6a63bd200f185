package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// oldSenderRules free the replication slot of a standby that is back.
var oldSenderRules = []Rule{
	{"pulse.old-sender", unlessPaused, inParallel(state.LanePostgres, pulseOldSender)},
}

// pulseOldSender terminates a WAL sender that holds the slot of a standby which reports that it has
// no replication connection, as after a power cut. The sender would notice the loss only at the
// next TCP retransmission, and the standby cannot stream until then. While commits are waiting,
// sync.old-sender does this.
func pulseOldSender(now time.Time, v *state.View) Verdict {
	switch {
	case len(v.Local.Internal.Senders) == 0 || v.Local.Obs.SQL == nil || observedBeforeTask(v):
		return pass("the server is not known to have a WAL sender")
	case v.Task != nil || v.Handover != nil || v.IsVacant() || MemberPaused(v) || seesWaitingCommits(v):
		return pass("other work goes first, or this member is paused")
	}
	for _, s := range v.MemberSenders() {
		if m := v.Store.Cluster.Member(s.Application); m != nil && maySenderBeOld(v, s, m) {
			if d := endSenderIfOld(now, v, s, m); d.matched {
				return d
			}
		}
	}
	return pass("no WAL sender is known to have lost its standby")
}

// maySenderBeOld reports whether a sender stands still while m's slot is in use, although WAL is
// waiting or m's key shows no stream. Without that slot, or if m never streams, a name proves
// nothing: any client may have it.
func maySenderBeOld(v *state.View, s postgres.Sender, m *dcs.Member) bool {
	sql := v.Local.Obs.SQL
	since, isSeen := v.SenderStillSince(s)
	isBusy := func(slot postgres.Slot) bool { return slot.Active && slot.Name == postgres.SlotName(m.Name) }
	return isSeen && v.Local.Sent.Sub(since) >= state.StallTimeout && m.Name != v.Self.Name && !state.NeverStreams(m) &&
		(s.Flush < sql.Position().LSN || m.Data.ReplicationState != "streaming") &&
		slices.ContainsFunc(sql.Slots, isBusy)
}

// endSenderIfOld asks m. A sender is old if it was observed both before and after a moment at which
// the standby had no stream.
func endSenderIfOld(now time.Time, v *state.View, s postgres.Sender, m *dcs.Member) Verdict {
	since, _ := v.SenderStillSince(s)
	p, maxAge := v.Peers[m.Name], maxAwaitedAge
	switch a := &p.Answer; {
	case !hasAnswer(v, m.Name, since) || !a.InRecovery || p.Old:
	case !a.NotStreaming:
		maxAge = v.Settings.LoopWait
	case v.Local.Sent.Before(p.At):
		return act(m.Name+" does not stream: checking whether its WAL sender still exists", state.Observe{})
	default:
		t := postgres.Task{Kind: postgres.TaskEndSender, Sender: s.PID, End: s.Flush}
		return act(m.Name+" does not stream, and its old WAL sender holds its slot: terminating the sender",
			state.RunTask{Task: t})
	}
	if polls := ask(now, v, m, since, maxAge); len(polls) > 0 {
		return act("the WAL sender of "+m.Name+" makes no progress: checking whether that standby is connected",
			polls...)
	}
	return pass(m.Name + " has not reported that it has lost its stream")
}
