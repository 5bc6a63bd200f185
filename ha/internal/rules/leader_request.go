package rules

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/isotime"
)

// whyRequestInvalid says why a request must not be carried out. Both results are empty if it is
// valid, or not due yet.
func whyRequestInvalid(now time.Time, v *state.View, f *dcs.Failover) (text, why string) {
	// Its checkpoints, or the replay of its candidate, may take long.
	isUnderWay := (wasAccepted(v, f) || awaitsReplay(now, v, f)) && v.Pause.Since.IsZero()
	switch {
	case f.Candidate == v.Self.Name:
		return "the request is done: this node is the leader", "done"
	case f.Leader != "" && f.Leader != v.Self.Name:
		return "the request names another leader: " + f.Leader, "leader name does not match"
	case f.AssumeStopped != "":
		return "--assume-stopped is for a cluster without a leader, and " + v.Self.Name + " is the leader",
			"there is a leader"
	case !v.RequestDue(now, f):
		return "", ""
	case f.Candidate == "" && f.Site != "":
		return "the request names only the site " + f.Site + ": use tanistctl switchover --site, or POST /switchover",
			"no candidate is named"
	case f.Candidate == "" && !v.Pause.Since.IsZero():
		return "in maintenance mode a switchover needs a named candidate", "no candidate is named"
	case f.ScheduledAt != nil && !isUnderWay && !v.Before(now, f.ScheduledAt.Add(v.Settings.LoopWait*3/2)):
		text = "the time of the scheduled switchover has passed: " + isotime.Seconds(*f.ScheduledAt)
		return text, "its time has passed"
	case f.Candidate != "" && v.Store.Cluster.Member(f.Candidate) == nil:
		return "the request names an unknown candidate: " + f.Candidate, "candidate does not exist"
	case len(requestCandidates(v, f.Candidate)) == 0:
		return "no member could take over", "no good candidates"
	}
	return "", ""
}

// requestPreparation describes the stop that the request f asks for.
func requestPreparation(now time.Time, v *state.View, f *dcs.Failover) preparation {
	p := preparation{why: "a switchover is requested", request: f.Version}
	for _, m := range requestCandidates(v, f.Candidate) {
		if f.Leader != "" && (isBeingAsked(v, m.Name) || whyCannotTakeOver(now, v, f, &m) == "") {
			p.successors = append(p.successors, m.Name)
		}
	}
	return p
}

// maxCandidateReplyAge is how old a candidate's reply may be when the server is stopped for it.
const maxCandidateReplyAge = time.Second

// maxStoreSilence is how old the store's last answer may be when a request stops the server.
const maxStoreSilence = 2 * time.Second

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
	for _, m := range requestCandidates(v, f.Candidate) {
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

// whyCannotTakeOver says why the server may not be stopped for a member now. It is empty if it may.
func whyCannotTakeOver(now time.Time, v *state.View, f *dcs.Failover, m *dcs.Member) string {
	p, terms := v.Peers[m.Name], v.RequestTerms(f)
	terms.Named = false // by now it must have joined /sync
	switch o := terms.Objection(m, &p.Answer); {
	case o.Kind == takeover.Unreachable:
		return o.Text + ": " + p.Answer.Problem
	case !v.Before(now, p.At.Add(maxCandidateReplyAge)) || p.At.Before(preparedAt(v, f)):
		return "has not responded recently"
	case !o.Stands() && v.OwesDiskProbe(m.Name, v.DiskProbeDue(f)):
		return owesDiskProbe
	default:
		return o.Text
	}
}

const owesDiskProbe = "has not completed a test write to its disks"

// diskProbeGrace is how long a candidate's disks are waited for although another one is ready. The
// faster disk must not decide who takes over.
const diskProbeGrace = 2 * time.Second

// awaitedCandidates lists the candidates that a request waits for, each with its objection: none
// can take over now, and these may soon. Only disks are waited for in maintenance mode: a request
// lifts that mode for its candidate, whose agent would start a server that an operator has stopped.
func awaitedCandidates(now time.Time, v *state.View, f *dcs.Failover) map[string]string {
	if !v.Before(now, candidateDeadline(v, f)) {
		return nil
	}
	awaited, probing := map[string]string{}, map[string]string{}
	terms, isAnyReady := v.RequestTerms(f), false
	for _, m := range requestCandidates(v, f.Candidate) {
		p := v.Peers[m.Name]
		switch o := terms.Objection(&m, &p.Answer); {
		case !o.Stands() && v.OwesDiskProbe(m.Name, v.DiskProbeDue(f)):
			awaited[m.Name], probing[m.Name] = owesDiskProbe, owesDiskProbe
		case !o.Stands():
			isAnyReady = true
		case !v.Pause.Since.IsZero():
		case o.Transient, o.Kind == takeover.Lagging && wasAccepted(v, f): // a checkpoint causes much WAL
			awaited[m.Name] = o.Text
		}
	}
	switch {
	case !isAnyReady:
		return awaited
	case len(probing) > 0 && v.Before(now, requestDueSince(v, f).Add(diskProbeGrace)):
		return probing
	}
	return nil
}

// awaitsReplay reports whether the request has waited for a candidate to replay, and has time left.
func awaitsReplay(now time.Time, v *state.View, f *dcs.Failover) bool {
	replays := func(m dcs.Member) bool { return v.Peers[m.Name].Internal.BacklogShrank.After(requestDueSince(v, f)) }
	return slices.ContainsFunc(requestCandidates(v, f.Candidate), replays) && v.Before(now, candidateDeadline(v, f))
}

// candidateDeadline is when a candidate must be ready, and have become synchronous. It moves while
// a candidate's replay catches up.
func candidateDeadline(v *state.View, f *dcs.Failover) time.Time {
	since := requestDueSince(v, f)
	for name, p := range v.Peers {
		if (f.Candidate == "" || f.Candidate == name) && p.Internal.BacklogShrank.After(since) {
			since = p.Internal.BacklogShrank
		}
	}
	return since.Add(takeover.Patience(v.Settings.HandoverTimeout))
}

// isReplyStaleAfterSyncJoin reports whether a candidate must be polled again before its reply may
// refuse a switchover. Our own position is read often while the list of synchronous standbys
// changes.
func isReplyStaleAfterSyncJoin(now time.Time, v *state.View, f *dcs.Failover, m *dcs.Member) bool {
	p := v.Peers[m.Name]
	return v.Sync.Told.After(v.RequestSeen) && v.Before(now, candidateDeadline(v, f)) &&
		v.AsynchronousCandidate(f) == nil && p.Answer.Reachable && !p.Old &&
		p.AskedAt.Before(v.Local.Sent) && whyCannotTakeOver(now, v, f, m) != ""
}

// refuseUnlessAwaited clears a request that has no good candidate, unless one is waited for.
func refuseUnlessAwaited(now time.Time, v *state.View, f *dcs.Failover, why string) Verdict {
	if len(awaitedCandidates(now, v, f)) > 0 {
		return pass("waiting for a candidate: " + why)
	}
	return act("no good candidate answers: clearing the request: "+why,
		state.ClearFailover{Version: f.Version, Why: "no good candidates: " + why})
}
