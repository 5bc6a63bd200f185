package rules

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// oddRequest says why a request is not to be carried out; "": it is, when its time has come.
func oddRequest(now time.Time, v *state.View, f *dcs.Failover) (text, why string) {
	switch {
	case f.Candidate == v.Self.Name:
		return "the request is done: we lead", "done"
	case f.Leader != "" && f.Leader != v.Self.Name:
		return "the request names another leader: " + f.Leader, "leader name does not match"
	case !v.RequestDue(now, f):
		return "", ""
	case f.Candidate == "" && !v.Pause.Since.IsZero():
		return "in maintenance mode a switchover needs a named candidate", "no candidate is named"
	case f.ScheduledAt != nil && !v.Before(now, f.ScheduledAt.Add(v.Settings.LoopWait*3/2)):
		return "the time of the scheduled switchover has passed: " + isotime.Seconds(*f.ScheduledAt), "its time has passed"
	case f.Candidate != "" && state.FindMember(&v.Store.Cluster, f.Candidate) == nil:
		return "the request names an unknown candidate: " + f.Candidate, "candidate does not exist"
	case len(candidates(v, f.Candidate)) == 0:
		return "nobody could take over", "no good candidates"
	}
	return "", ""
}

// requestAge is how old a candidate's answer may be when the server is stopped for it.
const requestAge = time.Second

// cutOff is the candidate that would take over, if it is without a stream since a moment ago, as
// after the end of one of our backends; "": there is none. It would not get the end of our log, and
// clients would wait in vain. Who has other ways to our log, such as an archive, is not waited for
// longer than a hand-over takes.
func cutOff(now time.Time, v *state.View, f *dcs.Failover) string {
	if !v.Before(now, requestSince(v, f).Add(v.Settings.HandoverTimeout)) {
		return ""
	}
	found := ""
	for _, m := range candidates(v, f.Candidate) {
		switch {
		case unfit(now, v, f, &m) != "":
		case !v.Peers[m.Name].Answer.NotStreaming:
			return ""
		case found == "":
			found = m.Name
		}
	}
	return found
}

// requestSince is from when on a request could be carried out.
func requestSince(v *state.View, f *dcs.Failover) time.Time {
	if f.ScheduledAt != nil && f.ScheduledAt.After(v.RequestSeen) {
		return *f.ScheduledAt
	}
	return v.RequestSeen
}

// goodCandidate is a candidate that answered as a standby on our timeline and is not too far
// behind, if possible one that streams; "": none is, and why.
func goodCandidate(now time.Time, v *state.View, f *dcs.Failover) (name, why string) {
	var all []string
	for _, m := range candidates(v, f.Candidate) {
		bad := unfit(now, v, f, &m)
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

// couldInherit reports whether a standby has answered just now that would get all of our log at
// once: nothing is stopped in order for one that lags, or does not stream.
func couldInherit(now time.Time, v *state.View) bool {
	name, _ := goodCandidate(now, v, &dcs.Failover{Leader: v.Self.Name})
	return name != "" && !v.Peers[name].Answer.NotStreaming
}

// unfit says why a member cannot take over now; "": it can.
func unfit(now time.Time, v *state.View, f *dcs.Failover, m *dcs.Member) string {
	self, _ := state.LocalPosition(&v.Local)
	p := v.Peers[m.Name]
	lag, barred := int64(self.LSN)-int64(p.Answer.Position.LSN), v.Candidate(m, &p.Answer).Barred()
	if f.Leader != "" { // a failover goes wherever an operator wants
		barred = v.ElectionCandidate(m, &p.Answer).Barred()
	}
	switch {
	case !p.Answer.Reachable:
		return "does not answer: " + p.Answer.Problem
	case !v.Before(now, p.At.Add(requestAge)):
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
	return lacksSlots(v, f, &p.Answer)
}
