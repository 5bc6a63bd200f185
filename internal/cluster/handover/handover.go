// Package handover says who could take a leader's place, and why each other member could not. The
// REST API refuses a switchover or failover by it, and tanistctl shows it before one is asked for.
package handover

import (
	"context"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// The two ways to ask for another leader, as sentences spell them.
const (
	Switchover = "switchover" // from a named leader, in order
	Failover   = "failover"   // to a named candidate, whoever leads
)

// Request is one for another leader.
type Request struct {
	Action    string
	Candidate string // "": whoever can
}

// Candidates lists the members that the request allows, or says why there are none.
//
// Synchronous mode restricts them only where /sync is kept: a cluster whose leader does not honour
// the mode has no such list, and a planned switchover loses nothing there that it could keep.
func Candidates(c dcs.Cluster, req Request) ([]dcs.Member, string) {
	synchronous := overview.ModeOf(c.Config).Synchronous && c.Sync != nil && c.Sync.Leader != ""
	inSync := func(name string) bool { return synchronous && InSync(c, name) }
	var out []dcs.Member
	for _, m := range c.Members {
		switch {
		case req.Candidate != "" && m.Name != req.Candidate:
		case req.Candidate == "" && (m.Name == leader(c) || m.Data.APIURL == ""):
		case req.Candidate == "" && synchronous && !inSync(m.Name):
		default:
			out = append(out, m)
		}
	}
	switch {
	case req.Candidate != "" && synchronous && req.Action == Switchover && !inSync(req.Candidate) &&
		cannotJoin(c, out) != "":
		return nil, "candidate name does not match with sync_standby: " + req.Candidate + " " + cannotJoin(c, out) +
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

// cannotJoin says why the leader could not make the named candidate synchronous before it hands
// over, as far as the store tells; "": it may. named holds that member, if there is one.
func cannotJoin(c dcs.Cluster, named []dcs.Member) string {
	patroni := func(m dcs.Member) bool { return m.Name == leader(c) && m.Data.Tanist == "" }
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

func leader(c dcs.Cluster) string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.Name
}

// Prospect is what a member has reported about itself.
type Prospect struct {
	Name   string
	Why    string // it cannot take over, as it reads after its name; "": it can
	Answer ha.PeerAnswer
}

// Ask asks members of c whether they could take over now.
func Ask(ctx context.Context, peers ha.Peers, c dcs.Cluster, members []dcs.Member) []Prospect {
	out := make([]Prospect, len(members))
	for i, answer := range peers.Poll(ctx, members) {
		why := ha.CandidateIn(&c, &members[i], &answer).Barred()
		switch {
		case !answer.Reachable:
			why = "does not answer"
		case why == "" && !answer.InRecovery:
			why = "is not a standby"
		case why == "" && answer.Position.LSN == 0:
			why = "reports no position"
		}
		out[i] = Prospect{members[i].Name, why, answer}
	}
	return out
}
