package rules

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/slotloss"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// whyRequestInvalid says why a request must not be carried out. Both results are empty if it is
// valid, or not due yet.
func whyRequestInvalid(now time.Time, v *state.View, f *dcs.Failover) (text, why string) {
	isUnderWay := wasAccepted(v, f) && v.Pause.Since.IsZero() // its checkpoint may take long
	switch {
	case f.Candidate == v.Self.Name:
		return "the request is done: we lead", "done"
	case f.Leader != "" && f.Leader != v.Self.Name:
		return "the request names another leader: " + f.Leader, "leader name does not match"
	case !v.RequestDue(now, f):
		return "", ""
	case f.Candidate == "" && !v.Pause.Since.IsZero():
		return "in maintenance mode a switchover needs a named candidate", "no candidate is named"
	case f.ScheduledAt != nil && !isUnderWay && !v.Before(now, f.ScheduledAt.Add(v.Settings.LoopWait*3/2)):
		text = "the time of the scheduled switchover has passed: " + isotime.Seconds(*f.ScheduledAt)
		return text, "its time has passed"
	case f.Candidate != "" && v.Store.Cluster.Member(f.Candidate) == nil:
		return "the request names an unknown candidate: " + f.Candidate, "candidate does not exist"
	case len(handoverCandidates(v, f.Candidate)) == 0:
		return "nobody could take over", "no good candidates"
	}
	return "", ""
}

// maxCandidateReplyAge is how old a candidate's reply may be when the server is stopped for it.
const maxCandidateReplyAge = time.Second

// disconnectedCandidate returns the candidate that would take over if it has just lost its stream,
// as after a crash of one of our backends. Otherwise it returns "". That candidate would not get
// the end of our WAL, and clients would wait for nothing. It may have another source of WAL, such
// as an archive, so the wait is no longer than a hand-over takes.
func disconnectedCandidate(now time.Time, v *state.View, f *dcs.Failover) string {
	if !v.Before(now, requestDueSince(v, f).Add(v.Settings.HandoverTimeout)) {
		return ""
	}
	found := ""
	for _, m := range handoverCandidates(v, f.Candidate) {
		switch {
		case whyCannotTakeOver(now, v, f, &m) != "":
		case !v.Peers[m.Name].Answer.NotStreaming:
			return ""
		case found == "":
			found = m.Name
		}
	}
	return found
}

// requestDueSince is the earliest time at which the next step of a request could be carried out.
func requestDueSince(v *state.View, f *dcs.Failover) time.Time {
	if at := preparedAt(v, f); !at.IsZero() {
		return at
	}
	if f.ScheduledAt != nil && f.ScheduledAt.After(v.RequestSeen) {
		return *f.ScheduledAt
	}
	return v.RequestSeen
}

// goodCandidate returns a candidate that replied as a standby on our timeline and is not too far
// behind, preferably one that streams. If there is none, name is empty and why gives the reasons.
func goodCandidate(now time.Time, v *state.View, f *dcs.Failover) (name, why string) {
	var all []string
	for _, m := range handoverCandidates(v, f.Candidate) {
		bad := whyCannotTakeOver(now, v, f, &m)
		switch {
		case bad == "" && !v.Peers[m.Name].Answer.NotStreaming:
			return m.Name, ""
		case bad == "" && name == "":
			name = m.Name
		case bad != "":
			all = append(all, m.Name+" "+bad)
		}
	}
	return name, strings.Join(all, ", ")
}

// hasStreamingCandidate reports whether a standby has just replied that would get all of our WAL at
// once. The server is not stopped cleanly for one that lags, or does not stream.
func hasStreamingCandidate(now time.Time, v *state.View) bool {
	name, _ := goodCandidate(now, v, &dcs.Failover{Leader: v.Self.Name})
	return name != "" && !v.Peers[name].Answer.NotStreaming
}

// whyCannotTakeOver says why a member cannot take over now. It is empty if the member can.
func whyCannotTakeOver(now time.Time, v *state.View, f *dcs.Failover, m *dcs.Member) string {
	self, _ := state.LocalPosition(&v.Local)
	p := v.Peers[m.Name]
	lag, barred := int64(self.LSN)-int64(p.Answer.Position.LSN), v.Candidate(m, &p.Answer).Barred()
	if f.Leader != "" { // a switchover; a failover goes wherever the operator wants
		barred = v.ElectionCandidate(m, &p.Answer).Barred()
	}
	switch {
	case !p.Answer.Reachable:
		return "does not answer: " + p.Answer.Problem
	case !v.Before(now, p.At.Add(maxCandidateReplyAge)) || p.At.Before(preparedAt(v, f)):
		return "has not answered lately"
	case !p.Answer.InRecovery:
		return "is not a standby"
	case barred != "":
		return barred
	case !state.SameTimeline(p.Answer.Position.Timeline, self.Timeline):
		return fmt.Sprintf("is on timeline %d, not on %d", p.Answer.Position.Timeline, self.Timeline)
	case lag > v.Settings.MaximumLagOnFailover && f.Leader != "":
		return fmt.Sprintf("is %d bytes behind", lag)
	}
	return slotLossRefusal(v, f, &p.Answer)
}

// slotLossRefusal says why a request must not go to the member that gave this reply. It is empty if
// the member has the slots, or they are not needed.
func slotLossRefusal(v *state.View, f *dcs.Failover, a *state.PeerAnswer) string {
	if !v.SwitchoverNeedsSlots(f) {
		return ""
	}
	return slotloss.Refusal(state.SlotsMissingOn(a, v.SurvivingSlotNames()))
}

// syncJoinDeadline is when a candidate must have become synchronous.
func syncJoinDeadline(v *state.View, f *dcs.Failover) time.Time {
	return requestDueSince(v, f).Add(2 * v.Settings.HandoverTimeout)
}

// isReplyStaleAfterSyncJoin reports whether a candidate must be polled again before its reply may
// refuse a switchover. Our own position is read often while the list of synchronous standbys
// changes.
func isReplyStaleAfterSyncJoin(now time.Time, v *state.View, f *dcs.Failover, m *dcs.Member) bool {
	p := v.Peers[m.Name]
	return v.Sync.Told.After(v.RequestSeen) && v.Before(now, syncJoinDeadline(v, f)) &&
		v.AsynchronousCandidate(f) == nil && p.Answer.Reachable && !p.Old &&
		p.AskedAt.Before(v.Local.Sent) && whyCannotTakeOver(now, v, f, m) != ""
}
