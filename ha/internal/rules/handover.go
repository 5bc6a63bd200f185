package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// handoverRules complete a planned stop: the key is released as soon as the server has finished
// writing WAL and a standby has all of it, with no pause in between (safety section 7).
var handoverRules = []Rule{
	{"handover.stop-failed", reportsFailure(handoverStopFailed)},
	{"handover.released", handoverReleased},
	{"handover.expired", reportsFailure(handoverExpired)},
	{"handover.stopping", handoverStopping},
	{"handover.release", handoverRelease},
	{"handover.await", handoverAwait},
	{"handover.give-up", reportsFailure(handoverGiveUp)},
	{"handover.release-short", handoverReleaseShort},
	{"handover.waiting", handoverWaiting},
}

// handoverStopFailed cancels a hand-over whose server did not stop: the key is never released while
// the server runs (safety 7.4).
func handoverStopFailed(now time.Time, v *state.View) Verdict {
	l := v.LastResult(postgres.TaskStop)
	if v.Task != nil || v.Handover.Released || l == nil || l.Fault == nil || !v.IsRunning() {
		return pass("the server stops, or has stopped")
	}
	return act("the server did not stop: cancelling the hand-over", state.EndHandover{Why: "the server did not stop: " + l.Fault.Text})
}

// handoverReleased ends the hand-over when the server is down and the key is released.
func handoverReleased(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Handover.Released:
		return pass("the leader key is not released yet")
	case v.IsFinishingShutdown():
		return finish(now, v)
	case v.Task != nil:
		return wait("the leader key is released, the server still sends the end of its WAL")
	}
	return act("the hand-over is done here", state.EndHandover{})
}

// handoverExpired cancels a hand-over when the store is unreachable and our authority has ended: as
// far as is known, the leader key has expired too. An agent that is shutting down then exits.
func handoverExpired(now time.Time, v *state.View) Verdict {
	if v.Handover.End == 0 || v.Lease.State != state.LeaseHeld || v.Store.Problem == "" || v.HasAuthority(now) {
		return pass("our authority is still valid, or the store answers")
	}
	return act("the leader key expired while DCS was not accessible: it cannot be handed over",
		state.EndHandover{Why: "DCS is not accessible: " + v.Store.Problem})
}

// handoverStopping waits until the control file says "shut down".
func handoverStopping(now time.Time, v *state.View) Verdict {
	if v.Handover.End != 0 {
		return pass("the server has written its last WAL record")
	}
	if t := v.Task; t != nil && t.Text != "" {
		return wait("stopping the server to hand over: %s", t.Text)
	}
	if v.Task != nil {
		return wait("stopping the server to hand over")
	}
	return act("the server did not shut down cleanly", state.EndHandover{Why: "the server did not end in order"})
}

// heirMoment is how long the answer of a member with a higher failover_priority is waited for when
// another one has everything already.
const heirMoment = 2 * state.RetryInterval

// handoverRelease gives the key to a standby that has all of our WAL: the first one, unless one
// with a higher failover_priority has it a moment later. A member outside /sync gets it only if
// none in /sync has the WAL within handover_timeout.
func handoverRelease(now time.Time, v *state.View) Verdict {
	h := v.Handover
	switch {
	case h.Reached == "":
		return pass("no standby has reported that it has all WAL")
	case v.Lease.State != state.LeaseHeld:
		return pass("we do not hold the leader key")
	case awaitsSynchronousHeir(now, v):
		return pass(h.Reached + " has all WAL, but a synchronous standby goes first")
	}
	if end := h.ReachedAt.Add(patienceForHeir(v)); v.Before(now, end) {
		for _, m := range candidates(v, h.Candidate) {
			switch p := v.Peers[m.Name]; {
			case !v.IsBetterSuccessor(m.Name, h.Reached):
			case p.Asking != 0:
				return wait("%s has all WAL; waiting briefly for %s, which has %s",
					h.Reached, m.Name, advantage(v, m.Name)).until(end)
			case p.Sent.Before(h.EndAt) && p.AskedAt.Before(h.EndAt): // the store has shown it only now
				return act("asking whether "+m.Name+" has all our WAL, too", askHeir(v, m))
			}
		}
	}
	return act(v.Handover.Reached+" has all WAL: releasing the leader key", Release(v, dcs.StateStopping))
}

// handoverAwait asks the candidates to answer as soon as they have all of our WAL.
func handoverAwait(now time.Time, v *state.View) Verdict {
	h := v.Handover
	if v.Lease.State != state.LeaseHeld || h.Reached != "" && !awaitsSynchronousHeir(now, v) {
		return pass("nobody has to be asked")
	}
	var ask []state.Action
	for _, m := range candidates(v, h.Candidate) {
		p := v.Peers[m.Name]
		if h.Reached != "" && !v.SyncKey().Lists(m.Name) {
			continue
		}
		if p.Asking == 0 && (p.AskedAt.Before(h.EndAt) || !v.Before(now, p.At.Add(state.RetryInterval))) && v.Before(now, handoverEnd(v)) {
			ask = append(ask, askHeir(v, m))
		}
	}
	if len(ask) == 0 {
		return pass("every candidate is being asked")
	}
	return act("asking which standby has all our WAL", ask...)
}

// handoverGiveUp starts the server again as primary when no standby received the end of the WAL in
// time: a planned operation loses no rows.
func handoverGiveUp(now time.Time, v *state.View) Verdict {
	h := v.Handover
	switch {
	case h.Why != state.WhySwitchover || v.Lease.State != state.LeaseHeld:
		return pass("this is not a switchover")
	case candidatesLeft(v, h.Candidate) && v.Before(now, handoverEnd(v)):
		return pass("there is time left")
	case v.IsFinishingShutdown() && v.Task.Cancelled == "":
		return act("no standby has all WAL: stopping the server to restart it", state.CancelTask{Task: v.Task.ID, Cause: "the switchover is given up"})
	case v.Task != nil:
		return wait("no standby has all WAL; waiting for the server to stop before restarting it")
	}
	why := "the candidate lacks " + missing(h) + " of the log"
	if h.Best >= h.End {
		why = "no standby that may take over has reported the end of the log"
	}
	if h.Advanced.Sub(h.EndAt) >= handoverGrace {
		why += ", and receives it too slowly: raise tanist.handover_timeout"
	}
	return act("no standby has all WAL: cancelling the switchover and restarting the server here", state.EndHandover{Why: why})
}

// handoverReleaseShort releases the key when the agent shuts down, although no standby has all WAL:
// the server is down, and a cluster without a leader helps nobody. What is missing is in the log
// line; the others wait for this node for a while (vacant.left-behind).
func handoverReleaseShort(now time.Time, v *state.View) Verdict {
	h := v.Handover
	switch {
	case h.Why != state.WhyShutdown || v.Lease.State != state.LeaseHeld:
		return pass("the agent is not shutting down")
	case candidatesLeft(v, "") && v.Before(now, handoverEnd(v)):
		return pass("there is time left")
	case v.Task != nil && !v.IsFinishingShutdown():
		return wait("no standby has all WAL; waiting for the server to stop").asFailureIf(h.Best != 0)
	}
	if h.Best == 0 {
		return act("no standby to hand over to: releasing the leader key, because the agent is shutting down", Release(v, dcs.StateStopped))
	}
	return act("no standby has all WAL, "+missing(h)+" are missing: releasing the leader key anyway, because the agent is shutting down", Release(v, dcs.StateStopped)).asFailure()
}

// handoverWaiting waits for a standby to have all of our WAL.
func handoverWaiting(now time.Time, v *state.View) Verdict {
	h := v.Handover
	if v.Lease.State == state.LeaseNone || v.Lease.State == state.LeaseLost {
		return act("the leader key is gone", state.EndHandover{})
	}
	end := handoverEnd(v)
	if v.Lease.State == state.LeaseDoubt {
		return wasReleased(v, now, end)
	}
	if h.Reached != "" {
		return wait("waiting for a synchronous standby to receive the WAL up to %s", h.End).until(end)
	}
	return wait("waiting for a standby to receive the WAL up to %s", h.End).until(end)
}

// wasReleased finds out whether a release of unknown fate took place, and gives up the hand-over if
// the store does not say so by its end.
func wasReleased(v *state.View, now, end time.Time) Verdict {
	switch {
	case v.Store.Problem == "":
		return act("was the leader key released?", state.LoadCluster{})
	case v.Before(now, end):
		return wait("whether the leader key was released is unknown, and DCS is not accessible: %s", v.Store.Problem).until(end)
	}
	return act("whether the leader key was released is unknown, and DCS is not accessible: cancelling the hand-over",
		state.EndHandover{Why: "DCS is not accessible: " + v.Store.Problem})
}

// missing says how many bytes the best answer was short of.
func missing(h *state.Handover) string {
	if h.Best == 0 {
		return "an unknown part"
	}
	return fmt.Sprintf("%d bytes", h.End-min(h.Best, h.End))
}
