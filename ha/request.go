package ha

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// oddRequest says why a request is not to be carried out; "": it is, when its time has come.
func (v *View) oddRequest(now time.Time, f *dcs.Failover) (text, why string) {
	switch {
	case f.Candidate == v.Self.Name:
		return "the request is done: we lead", "done"
	case f.Leader != "" && f.Leader != v.Self.Name:
		return "the request names another leader: " + f.Leader, "leader name does not match"
	case !v.requestDue(now, f):
		return "", ""
	case f.Candidate == "" && !v.Pause.Since.IsZero():
		return "in maintenance mode a switchover needs a named candidate", "no candidate is named"
	case f.ScheduledAt != nil && !v.before(now, f.ScheduledAt.Add(v.Settings.LoopWait*3/2)):
		return "the time of the scheduled switchover has passed: " + isotime.Seconds(*f.ScheduledAt), "its time has passed"
	case f.Candidate != "" && findMember(&v.Store.Cluster, f.Candidate) == nil:
		return "the request names an unknown candidate: " + f.Candidate, "candidate does not exist"
	case len(v.candidates(f.Candidate)) == 0:
		return "nobody could take over", "no good candidates"
	}
	return "", ""
}

// requestDue reports whether a request is to be carried out now: one that is scheduled is, from its time on.
func (v *View) requestDue(now time.Time, f *dcs.Failover) bool {
	return f != nil && (f.ScheduledAt == nil || !v.before(now, *f.ScheduledAt))
}

// requestAge is how old a candidate's answer may be when the server is stopped for it.
const requestAge = time.Second

// cutOff is the candidate that would take over, if it is without a stream since a moment ago, as after the end of one of our backends; "": there is
// none. It would not get the end of our log, and clients would wait in vain. Who has other ways to our log, such as an archive, is not waited for
// longer than a hand-over takes.
func (v *View) cutOff(now time.Time, f *dcs.Failover) string {
	if !v.before(now, v.requestSince(f).Add(v.Settings.HandoverTimeout)) {
		return ""
	}
	found := ""
	for _, m := range v.candidates(f.Candidate) {
		switch {
		case v.unfit(now, f, &m) != "":
		case !v.Peers[m.Name].Answer.NotStreaming:
			return ""
		case found == "":
			found = m.Name
		}
	}
	return found
}

// requestSince is from when on a request could be carried out.
func (v *View) requestSince(f *dcs.Failover) time.Time {
	if f.ScheduledAt != nil && f.ScheduledAt.After(v.RequestSeen) {
		return *f.ScheduledAt
	}
	return v.RequestSeen
}

// goodCandidate is a candidate that answered as a standby on our timeline and is not too far behind, if possible one that streams; "": none is,
// and why.
func (v *View) goodCandidate(now time.Time, f *dcs.Failover) (name, why string) {
	var all []string
	for _, m := range v.candidates(f.Candidate) {
		bad := v.unfit(now, f, &m)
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

// couldInherit reports whether a standby has answered just now that would get all of our log at once: nothing is stopped in order for one
// that lags, or does not stream.
func (v *View) couldInherit(now time.Time) bool {
	name, _ := v.goodCandidate(now, &dcs.Failover{Leader: v.Self.Name})
	return name != "" && !v.Peers[name].Answer.NotStreaming
}

// unfit says why a member cannot take over now; "": it can.
func (v *View) unfit(now time.Time, f *dcs.Failover, m *dcs.Member) string {
	self, _ := v.Local.position()
	p := v.Peers[m.Name]
	lag, barred := int64(self.LSN)-int64(p.Answer.Position.LSN), v.candidate(m, &p.Answer).Barred()
	if f.Leader != "" { // a failover goes wherever an operator wants
		barred = v.elected(m, &p.Answer).Barred()
	}
	switch {
	case !p.Answer.Reachable:
		return "does not answer: " + p.Answer.Problem
	case !v.before(now, p.At.Add(requestAge)):
		return "has not answered lately"
	case !p.Answer.InRecovery:
		return "is not a standby"
	case barred != "":
		return barred
	case !sameTimeline(p.Answer.Position.Timeline, self.Timeline):
		return fmt.Sprintf("is on timeline %d, not on %d", p.Answer.Position.Timeline, self.Timeline)
	case lag > v.Settings.MaximumLagOnFailover && f.Leader != "":
		return fmt.Sprintf("is %d bytes behind", lag)
	}
	return v.lacksSlots(f, &p.Answer)
}

// sameTimeline reports whether a standby on timeline a may be receiving the log of a primary on timeline b. One on another branch may well
// have a longer log, and never gets the rows of this one. Zero is unknown.
func sameTimeline(a, b postgres.Timeline) bool { return a == b || a == 0 || b == 0 }
