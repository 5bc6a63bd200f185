// Package handover determines which members could replace the leader, and why the others could not.
// The REST API uses it to refuse a switchover or failover, and tanistctl shows the result
// beforehand.
package handover

import (
	"context"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/slotloss"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// The two ways to request another leader, spelled as in messages.
const (
	Switchover = "switchover" // an orderly change from a named leader
	Failover   = "failover"   // a change to a named candidate, from any leader
)

// Request is a request for another leader.
type Request struct {
	Action    string
	Candidate string // empty for any member that can take over
}

// Candidates lists the members that the request allows, or says why there are none.
//
// Synchronous mode restricts them only if /sync is maintained. A cluster whose leader does not
// honour the mode has no such list, and a planned switchover there loses nothing that the list
// could protect.
func Candidates(c dcs.Cluster, req Request) ([]dcs.Member, string) {
	synchronous := overview.SettingsOf(c.Config).Sync.On() && c.Sync != nil && c.Sync.Leader != ""
	inSync := func(name string) bool { return synchronous && InSync(c, name) }
	var out []dcs.Member
	for _, m := range c.Members {
		switch {
		case req.Candidate != "" && m.Name != req.Candidate:
		case req.Candidate == "" && (m.Name == c.LeaderName() || m.Data.APIURL == ""):
		case req.Candidate == "" && synchronous && !inSync(m.Name):
		default:
			out = append(out, m)
		}
	}
	switch {
	case req.Candidate != "" && synchronous && req.Action == Switchover && !inSync(req.Candidate) &&
		whyNotSynchronous(c, out) != "":
		return nil, "candidate name does not match with sync_standby: " + req.Candidate + " " + whyNotSynchronous(c,
			out) +
			"; name one of the synchronous standbys that tanistctl list shows"
	case len(out) > 0:
		return out, ""
	case req.Candidate != "":
		return nil, "candidate does not exists"
	case synchronous:
		return nil, req.Action + " is not possible: can not find sync_standby"
	}
	return nil, req.Action + " is not possible: cluster does not have members except leader"
}

// whyNotSynchronous says why the leader could not make the candidate synchronous before it hands
// over, as far as the store shows. It is empty if the leader can. named holds the candidate, if
// that is a member.
func whyNotSynchronous(c dcs.Cluster, named []dcs.Member) string {
	patroni := func(m dcs.Member) bool { return m.Name == c.LeaderName() && m.Data.Tanist == "" }
	switch {
	case len(named) == 0:
		return "is not a member"
	case slices.ContainsFunc(c.Members, patroni):
		return "is asynchronous, and the leader runs Patroni"
	case tags.Sync(named[0].Data.Tags).Never:
		return "cannot become one, as it is tagged as nosync"
	}
	return ""
}

// InSync reports whether the store lists a member as one that has every acknowledged commit.
func InSync(c dcs.Cluster, name string) bool {
	return slices.ContainsFunc(overview.Of("", c).Members, func(m overview.Member) bool {
		return m.Name == name && (m.Role == "sync_standby" || m.Role == "quorum_standby")
	})
}

// CandidateStatus is what a member has reported about itself.
type CandidateStatus struct {
	Name   string
	Why    string // why it cannot take over, worded to follow its name; empty if it can
	Answer ha.PeerAnswer
}

// PollCandidates asks members of c whether they could take over now.
func PollCandidates(ctx context.Context, peers ha.Peers, c dcs.Cluster, members []dcs.Member) []CandidateStatus {
	out := make([]CandidateStatus, len(members))
	for i, answer := range peers.Poll(ctx, members) {
		why := (ha.Candidate{Member: &members[i], Answer: &answer}).Barred()
		switch {
		case !answer.Reachable:
			why = "does not answer"
		case why == "" && !answer.InRecovery:
			why = "is not a standby"
		case why == "" && answer.Position.LSN == 0 && (!answer.Replaced || c.Leader != nil):
			// Without a leader, replaced data can lead only because an operator names them.
			why = "reports no position"
		}
		out[i] = CandidateStatus{members[i].Name, why, answer}
	}
	return out
}

// LacksSlots says why the member that sent answer cannot be the target of a switchover that must
// keep all logical slots. It is empty if the member can.
func LacksSlots(c dcs.Cluster, answer ha.PeerAnswer) string {
	return slotloss.Refusal(ha.CandidateIn(&c, nil, &answer).MissingSlots())
}
