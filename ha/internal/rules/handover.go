package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// handoverRules complete a planned change of leader, such as a switchover. The leader releases the
// leader key as soon as its server has written its last WAL and a standby has received all of that
// WAL (safety section 7).
var handoverRules = []Rule{
	{"handover.stop-failed", evenPaused, reportsFailure(handoverStopFailed)},
	{"handover.released", evenPaused, handoverReleased},
	{"handover.expired", evenPaused, reportsFailure(handoverExpired)},
	{"handover.stopping", evenPaused, handoverStopping},
	{"handover.release", evenPaused, handoverRelease},
	{"handover.offer", evenPaused, handoverOffer},
	{"handover.await", evenPaused, handoverAwait},
	{"handover.give-up", evenPaused, reportsFailure(handoverGiveUp)},
	{"handover.release-short", evenPaused, handoverReleaseShort},
	{"handover.waiting", evenPaused, handoverWaiting},
}

func handoverApplies(_ time.Time, v *state.View) (bool, string) {
	return v.Handover != nil, "no hand-over is in progress"
}

// handoverStopFailed cancels a hand-over whose server did not stop: the key is never released while
// the server runs (safety 7.4).
func handoverStopFailed(now time.Time, v *state.View) Verdict {
	l := v.LastResult(postgres.TaskStop)
	if v.Task != nil || v.Handover.Released || l == nil || l.Fault == nil || !v.IsRunning() {
		return pass("the server stops, or has stopped")
	}
	return act("the server did not stop: cancelling the hand-over",
		state.EndHandover{Why: "the server did not stop: " + l.Fault.Text})
}

// handoverReleased ends the hand-over when the server is down and the key is released.
func handoverReleased(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Handover.Released:
		return pass("the leader key is not released yet")
	case v.IsFinishingShutdown():
		return awaitFinalArchiving(now, v)
	case v.Task != nil:
		return wait("the leader key is released, and the server is still sending its last WAL")
	}
	return act("this node has finished its part of the hand-over", state.EndHandover{})
}

// handoverExpired cancels a hand-over when the DCS is unreachable and our leader lease has ended:
// as far as is known, the leader key has expired too. An agent that is shutting down then exits.
func handoverExpired(now time.Time, v *state.View) Verdict {
	if v.Handover.End == 0 || v.Lease.State != state.LeaseHeld || v.Store.Problem == "" || v.HasAuthority(now) {
		return pass("our leader lease is still valid, or the DCS is reachable")
	}
	return act("the leader key expired while DCS was not accessible: it cannot be handed over",
		state.EndHandover{Why: "DCS is not accessible: " + v.Store.Problem})
}

// handoverStopping waits until the control file says "shut down".
func handoverStopping(now time.Time, v *state.View) Verdict {
	if v.Handover.End != 0 {
		return pass("the server has written its last WAL record")
	}
	if v.IsFinishingShutdown() { // a standby has no last record, but may archive for long
		return awaitFinalArchiving(now, v)
	}
	if t := v.Task; t != nil && t.Text != "" {
		return wait("stopping the server to hand over: %s", t.Text)
	}
	if v.Task != nil {
		return wait("stopping the server to hand over")
	}
	return act("the server did not shut down cleanly", state.EndHandover{Why: "the server did not shut down cleanly"})
}

// betterSuccessorTimeout is how long to wait for a better standby when one already has all WAL.
// Fitness, a slot, a short replay or a warmed cache is worth more than a priority.
func betterSuccessorTimeout(v *state.View) time.Duration {
	h := v.Handover
	handicap, _ := v.Handicap(h.Reached)
	if v.SlotsLostWith(h.Reached) > 0 || v.HasMuchToReplay(h.Reached) || handicap != takeover.Fit ||
		h.Internal.Warmed != "" && h.Internal.Warmed != h.Reached {
		return time.Second
	}
	return higherPriorityReplyTimeout
}

// handoverRelease releases the leader key to a standby that has all of our WAL. It chooses the
// first such standby, unless one with a higher failover_priority, a warmed cache or less WAL to
// replay catches up a moment later. A member outside /sync gets the key only if no member in /sync
// has all WAL within handover_timeout.
func handoverRelease(now time.Time, v *state.View) Verdict {
	h := v.Handover
	switch {
	case h.Reached == "":
		return pass("no standby has reported that it has all WAL")
	case v.Lease.State != state.LeaseHeld:
		return pass("we do not hold the leader key")
	case awaitsSyncSuccessor(now, v):
		return pass(h.Reached + " has all WAL, but a synchronous standby goes first")
	}
	if end := h.ReachedAt.Add(betterSuccessorTimeout(v)); v.Before(now, end) {
		for _, m := range handoverCandidates(v, h.Candidate) {
			switch {
			case !v.IsBetterSuccessor(m.Name, h.Reached):
			case isBeingAsked(v, m.Name):
				return wait("%s has all WAL; waiting briefly for %s, which has %s",
					h.Reached, m.Name, v.SuccessorAdvantage(m.Name, h.Reached)).until(end)
			case !wasAskedSince(v, m.Name, h.EndAt): // the store has shown it only now
				return act("asking whether "+m.Name+" has all our WAL, too", successorPoll(now, v, m)...)
			}
		}
	}
	return act(v.Handover.Reached+" has all WAL: releasing the leader key", Release(v, dcs.StateStopping))
}

// handoverOffer lets the standbys fetch the rest of our WAL from this agent when it shuts down, and
// the server has stopped without sending it. That happens if all processes get SIGTERM at once.
func handoverOffer(now time.Time, v *state.View) Verdict {
	h, c := v.Handover, v.Local.Obs.Control
	switch {
	case h.Why != state.WhyShutdown || v.Lease.State != state.LeaseHeld || !v.Before(now, handoverDeadline(v)):
		return pass("no agent that shuts down is waiting for a standby")
	case h.Reached != "" && !awaitsSyncSuccessor(now, v):
		return pass(h.Reached + " has all WAL")
	case c == nil || c.State != postgres.ControlShutDown:
		return pass("the shutdown checkpoint was not observed yet")
	}
	// After an ordinary stop, an answer is on its way.
	hasExited := v.Task == nil && v.LastTask != nil && !v.Before(now, v.LastTask.At.Add(higherPriorityReplyTimeout))
	var offers []state.Action
	for _, m := range handoverCandidates(v, "") {
		p, hasAnswered := v.Peers[m.Name], hasAnswer(v, m.Name, h.EndAt)
		switch {
		case !canFetchWAL(&m) || hasAnswered && (p.Answer.Leaving || p.Answer.Position.LSN >= h.End):
		case wasOfferedWAL(v, m.Name, h.EndAt) && (p.Asking != 0 || v.Before(now, p.Internal.Offered.Add(time.Second))):
		case hasAnswered && p.Answer.NotStreaming, hasExited && !hasAnswered:
			offers = append(offers, state.OfferWAL{Member: m, End: postgres.Position{Timeline: c.Timeline, LSN: h.End}})
		}
	}
	if len(offers) == 0 {
		return pass("the standbys may still be receiving our WAL, or were offered it")
	}
	return act("the server has stopped without sending all WAL: letting the standbys fetch it", offers...)
}

// handoverAwait asks the candidates to report as soon as they have received all of our WAL.
func handoverAwait(now time.Time, v *state.View) Verdict {
	h := v.Handover
	if v.Lease.State != state.LeaseHeld || h.Reached != "" && !awaitsSyncSuccessor(now, v) {
		return pass("no candidate has to be polled")
	}
	var polls []state.Action
	for _, m := range handoverCandidates(v, h.Candidate) {
		if h.Reached != "" && !v.SyncKey().Lists(m.Name) {
			continue
		}
		if poll := successorPoll(now, v, m); len(poll) > 0 && v.Before(now, handoverDeadline(v)) {
			polls = append(polls, poll...)
		}
	}
	if len(polls) == 0 {
		return pass("every candidate is already being polled")
	}
	return act("asking which standby has all our WAL", polls...)
}

// handoverGiveUp starts the server again as the primary if no standby has received all WAL in time:
// a planned operation must not lose data.
func handoverGiveUp(now time.Time, v *state.View) Verdict {
	h := v.Handover
	switch {
	case h.Why != state.WhySwitchover || v.Lease.State != state.LeaseHeld:
		return pass("this is not a switchover")
	case hasCandidates(v, h.Candidate) && v.Before(now, handoverDeadline(v)):
		return pass("there is time left")
	case v.IsFinishingShutdown() && v.Task.Cancelled == "":
		return act("no standby has all WAL: stopping the server to restart it",
			state.CancelTask{Task: v.Task.ID, Cause: "the switchover is cancelled"})
	case v.Task != nil:
		return wait("no standby has all WAL; waiting for the server to stop before restarting it")
	}
	why := "the candidate is missing " + formatMissingWAL(h) + " of WAL"
	if h.Best >= h.End {
		why = "no eligible standby has reported that it has all WAL"
	}
	if h.Advanced.Sub(h.EndAt) >= handoverGrace {
		why += ", and receives it too slowly: raise tanist.handover_timeout"
	}
	return act("no standby has all WAL: cancelling the switchover and restarting the server here",
		state.EndHandover{Why: why})
}

// handoverReleaseShort releases the leader key when the agent shuts down, even though no standby
// has all WAL: the server is down, and the cluster needs a leader. The log line says how much WAL
// is missing. The other members wait a while for this node to come back (vacant.left-behind).
func handoverReleaseShort(now time.Time, v *state.View) Verdict {
	h := v.Handover
	lacksWAL := h.Best != 0 && h.Best < h.End
	switch {
	case h.Why != state.WhyShutdown || v.Lease.State != state.LeaseHeld:
		return pass("the agent is not shutting down")
	case hasCandidates(v, "") && v.Before(now, handoverDeadline(v)):
		return pass("there is time left")
	case v.Task != nil && !v.IsFinishingShutdown():
		return wait("no standby has all WAL; waiting for the server to stop").asFailureIf(lacksWAL)
	}
	if !lacksWAL {
		return act("no standby to hand over to: releasing the leader key, because the agent is shutting down",
			Release(v, dcs.StateStopped))
	}
	return act("no standby has all WAL, "+formatMissingWAL(h)+" are missing: "+
		"releasing the leader key anyway, because the agent is shutting down",
		Release(v, dcs.StateStopped)).asFailure()
}

// handoverWaiting waits for a standby to have all of our WAL.
func handoverWaiting(now time.Time, v *state.View) Verdict {
	h := v.Handover
	if v.Lease.State == state.LeaseNone || v.Lease.State == state.LeaseLost {
		return act("the leader key is gone", state.EndHandover{})
	}
	end := handoverDeadline(v)
	if v.Lease.State == state.LeaseDoubt {
		return resolveUnknownRelease(now, v, end)
	}
	if h.Reached != "" {
		return wait("waiting for a synchronous standby to receive the WAL up to %s", h.End).until(end)
	}
	return wait("waiting for a standby to receive the WAL up to %s", h.End).until(end)
}

// resolveUnknownRelease finds out whether a release with an unknown outcome took place. It cancels
// the hand-over if the store has not replied by end.
func resolveUnknownRelease(now time.Time, v *state.View, end time.Time) Verdict {
	switch {
	case v.Store.Problem == "":
		return act("checking whether the leader key was released", state.LoadCluster{})
	case v.Before(now, end):
		return wait("whether the leader key was released is unknown, and DCS is not accessible: %s",
			v.Store.Problem).until(end)
	}
	return act("whether the leader key was released is unknown, and DCS is not accessible: cancelling the hand-over",
		state.EndHandover{Why: "DCS is not accessible: " + v.Store.Problem})
}

// formatMissingWAL says how many bytes the furthest standby lacks.
func formatMissingWAL(h *state.Handover) string {
	if h.Best == 0 {
		return "an unknown amount"
	}
	return fmt.Sprintf("%d bytes", h.End-min(h.Best, h.End))
}

// successorPoll is the next request to a candidate. The first one waits for the end of the WAL. If
// that takes long, later ones are answered at once from a fresh observation, so that progress is
// visible. It is empty if none is due.
func successorPoll(now time.Time, v *state.View, m dcs.Member) []state.Action {
	h := v.Handover
	poll := ask(now, v, &m, h.EndAt, state.RetryInterval)
	if len(poll) > 0 && !wasAskedSince(v, m.Name, h.EndAt) {
		return []state.Action{state.AwaitPeer{Member: m, LSN: h.End}}
	}
	return poll
}
