package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// barred says why another member may not lead while nobody does.
func barred(now time.Time, v *state.View, m *dcs.Member, a *state.PeerAnswer) string {
	f := state.CandidateFactsOf(v.ElectionCandidate(m, a))
	f.Unasked = leftOutOfFailsafe(now, v, m.Name)
	return f.Objection()
}

// SelfBarred says why this node may not lead.
func SelfBarred(now time.Time, v *state.View) string {
	f := ownSettings(v)
	f.Unfit = unfitDisk(v)
	f.NoWatchdog = watchdogRefuses(now, v)
	return f.Objection()
}

// forbidden is until when this node leaves the leader key to others, as the user's pre_promote has
// refused its promotion; zero: it has not.
func forbidden(now time.Time, v *state.View) time.Time {
	l := v.LastResult(postgres.TaskPromote)
	if l == nil || !l.Fault.Is(state.FaultRefused) || !v.Before(now, l.At.Add(v.LongestTTL(now))) {
		return time.Time{}
	}
	return l.At.Add(v.LongestTTL(now))
}

// unfenced is until when this node leaves the leader key to others, as its fence could not be armed
// a moment ago; zero: it could, as far as known.
func unfenced(now time.Time, v *state.View) time.Time {
	end := v.Fence.Failed.Add(v.Settings.LoopWait)
	if !v.Self.Fenced || v.Fence.Failures < fenceTries || !v.Before(now, end) {
		return time.Time{}
	}
	return end
}

// StandsAside reports whether this node leaves the leader key to others for now: its guard, or a
// watchdog that it must have, cannot be armed, or the user's pre_promote has refused. Others do not
// wait for it, regardless of its WAL position; so a guard has to fail under a second leader key as
// well, as a lack of memory may be over by then.
func StandsAside(now time.Time, v *state.View) bool {
	return NoWatchdog(now, v) || !forbidden(now, v).IsZero() || !unfenced(now, v).IsZero() && v.Fence.Failures > fenceTries
}

// ownSettings are the facts that our settings decide.
func ownSettings(v *state.View) state.CandidateFacts {
	return state.CandidateFacts{Never: v.Settings.Tags.NoFailover}
}

// candidates lists the members that a planned hand-over may go to, before they are asked.
func candidates(v *state.View, named string) []dcs.Member {
	var c []dcs.Member
	for _, m := range v.Store.Cluster.Members {
		if m.Name == v.Self.Name || m.Data.APIURL == "" || (named != "" && m.Name != named) || v.Candidate(&m, nil).Barred() != "" {
			continue
		}
		if m.Data.State == dcs.StateRunning || m.Data.State == "streaming" {
			c = append(c, m)
		}
	}
	return c
}

// candidatesLeft reports whether any candidate may still answer.
func candidatesLeft(v *state.View, named string) bool { return len(candidates(v, named)) > 0 }

// couldLead finds a member that answered lately as a standby that may lead; nil: none is known. In
// quorum mode enough of them have to answer to elect one without this node's vote.
func couldLead(now time.Time, v *state.View) *dcs.Member {
	votes := 0
	for _, m := range candidates(v, "") {
		p := v.Peers[m.Name]
		a := &p.Answer
		if !a.Reachable || !a.InRecovery || !v.Before(now, p.AskedAt.Add(v.Settings.LoopWait)) || v.ElectionCandidate(&m, a).Barred() != "" {
			continue
		}
		if votes >= v.SyncKey().Quorum {
			return &m
		}
		votes++
	}
	return nil
}

// hasStoppedCandidate reports whether another member could lead once its server is started.
func hasStoppedCandidate(v *state.View) bool {
	return slices.ContainsFunc(v.Store.Cluster.Members, func(m dcs.Member) bool {
		return m.Name != v.Self.Name && m.Data.State == dcs.StateStopped && v.Candidate(&m, nil).Barred() == ""
	})
}
