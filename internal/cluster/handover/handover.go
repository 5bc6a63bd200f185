// Package handover applies package takeover from outside the leader: it polls the members for a
// request, and follows the request to its outcome. The REST API and package operate use it.
package handover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// The two ways to request another leader, spelled as in messages.
const (
	Switchover = "switchover" // an orderly change from a named leader
	Failover   = "failover"   // a change to a named candidate, from any leader
)

// Request is a request for another leader.
type Request struct {
	Action        string
	Candidate     string // empty for any member that can take over
	Site          string // limits a request without a candidate to the members there
	AllowSlotLoss bool
}

// Assessor finds out who could take over for a request.
type Assessor struct {
	Request
	Peers    ha.Peers
	Load     func(context.Context) (dcs.Cluster, error)
	Settings *ha.Settings
	// Everybody includes the members that are not the named candidate.
	Everybody bool
}

// Assessment is what the leader would find for a request.
type Assessment struct {
	Cluster   dcs.Cluster // as it was read last
	Prospects []Prospect
	// Refusal is Patroni's text if the keys alone refuse the request. Otherwise it is empty.
	Refusal string

	leaderAnswers bool
}

// Prospect is a member with its answer.
type Prospect struct {
	Member    dcs.Member
	Answer    ha.PeerAnswer
	Objection takeover.Objection
}

// Fit lists the prospects that could take over.
func (a *Assessment) Fit() []Prospect {
	return slices.DeleteFunc(slices.Clone(a.Prospects), func(p Prospect) bool { return p.Objection.Stands() })
}

// preference leaves out the site, which the request decides.
func (p *Prospect) preference() takeover.Preference {
	handicap, _ := takeover.UnfitnessOf(&p.Member).Handicap()
	return takeover.Preference{Priority: p.Answer.Tags.FailoverPriority, Handicap: handicap}
}

// Best returns the best prospect by its fitness, then its failover_priority, and then its WAL.
func Best(prospects []Prospect) Prospect {
	return slices.MaxFunc(prospects, func(a, b Prospect) int {
		return cmp.Or(a.preference().Compare(b.preference(), ""),
			cmp.Compare(a.Answer.Position.LSN, b.Answer.Position.LSN))
	})
}

// Choice is the member that a request for a site goes to, or "" if none is fit. Of those with the
// highest failover_priority, a synchronous standby is ready soonest.
func (a *Assessment) Choice() string {
	fit, key := a.Fit(), synchronous.KeyOf(a.Cluster.Sync)
	if len(fit) == 0 {
		return ""
	}
	if steady := slices.DeleteFunc(a.Fit(), a.hasStalled); len(steady) > 0 {
		fit = steady
	}
	best := Best(fit)
	for _, p := range fit {
		if key.Voters.Has(p.Member.Name) && p.preference() == best.preference() {
			return p.Member.Name
		}
	}
	return best.Member.Name
}

// hasStalled reports whether the leader refuses to make a prospect synchronous for the time being.
func (a *Assessment) hasStalled(p Prospect) bool {
	leader := a.Cluster.Member(a.Cluster.LeaderName())
	return leader != nil && slices.ContainsFunc(leader.Data.TanistFindings, func(f finding.Finding) bool {
		return f.Kind == finding.StandbyStalled && f.Member == p.Member.Name
	})
}

// Objections returns the objections to the prospects, by name.
func (a *Assessment) Objections() map[string]takeover.Objection {
	all := map[string]takeover.Objection{}
	for _, p := range a.Prospects {
		if p.Objection.Stands() {
			all[p.Member.Name] = p.Objection
		}
	}
	return all
}

// ExcludeUnfollowable objects to the fit prospects that nobody could follow. why has a phrase for
// each of them, by name.
func (a *Assessment) ExcludeUnfollowable(why map[string]string) {
	for i := range a.Prospects {
		if p := &a.Prospects[i]; !p.Objection.Stands() && why[p.Member.Name] != "" {
			p.Objection = takeover.Objection{Kind: takeover.NoFollower, Text: why[p.Member.Name]}
		}
	}
}

// pollInterval is the pause between two polls of a candidate that is waited for.
const pollInterval = 100 * time.Millisecond

// Assess polls the members of c. As the leader would, it waits while nobody can take over and a
// candidate may soon. It then reads the store again too, so no key from before the last change of
// the leader decides.
func (r Assessor) Assess(ctx context.Context, c dcs.Cluster) (Assessment, error) {
	limit := time.After(takeover.Patience(r.Settings.HandoverTimeout))
	awaited := map[string]bool{}
	isAwaited := func(p Prospect) bool { return awaited[p.Member.Name] }
	for {
		a := r.assessOnce(ctx, c)
		for _, p := range a.Prospects {
			// A member that has just begun to stream first catches up.
			name, o := p.Member.Name, p.Objection
			awaited[name] = o.Transient || awaited[name] && o.Kind == takeover.Lagging
		}
		if len(a.Fit()) > 0 || !slices.ContainsFunc(a.Prospects, isAwaited) {
			return a, ctx.Err()
		}
		select {
		case <-ctx.Done():
			return a, ctx.Err()
		case <-limit:
			return a, nil
		case <-time.After(pollInterval):
		}
		var err error
		if c, err = r.Load(ctx); err != nil {
			return a, err
		}
	}
}

func (r Assessor) assessOnce(ctx context.Context, c dcs.Cluster) Assessment {
	members := slices.DeleteFunc(slices.Clone(c.Members), func(m dcs.Member) bool {
		isUnwanted := r.Candidate != "" || r.Site != "" && m.Data.Site != r.Site
		return m.Name != r.Candidate && (m.Name == c.LeaderName() || isUnwanted && !r.Everybody)
	})
	// The leader's keys may be older than its promotion. It is asked before the others, so that a
	// standby does not seem to lag by what is written meanwhile.
	var ofLeader ha.PeerAnswer
	if leader := c.Member(c.LeaderName()); leader != nil {
		ofLeader = r.Peers.Poll(ctx, []dcs.Member{*leader})[0]
	}
	terms := r.terms(&c, &ofLeader)
	a := Assessment{Cluster: c, Refusal: r.refusalByKeys(&terms), leaderAnswers: ofLeader.Reachable}
	for i, answer := range r.Peers.Poll(ctx, members) {
		p := Prospect{members[i], answer, terms.Objection(&members[i], &answer)}
		if r.Candidate != "" && r.Candidate != p.Member.Name && !p.Objection.IsFinal() {
			p.Objection = takeover.Objection{Kind: takeover.Excluded, Text: "is not the candidate"}
		}
		if r.Site != "" && r.Site != p.Member.Data.Site {
			p.Objection = takeover.Objection{Kind: takeover.Excluded, Text: "is not in site " + r.Site}
		}
		a.Prospects = append(a.Prospects, p)
	}
	return a
}

// terms takes the leader's position from its answer.
func (r Assessor) terms(c *dcs.Cluster, answer *ha.PeerAnswer) takeover.Terms {
	purpose := takeover.Switchover
	if r.Action == Failover {
		purpose = takeover.Failover
	}
	t := takeover.FromKeys(purpose, c, r.Settings)
	if t.Named = r.Candidate != "" || r.Site != ""; r.AllowSlotLoss {
		t.Slots = nil
	}
	switch {
	case answer.Position.LSN == 0:
		t.Unattended = purpose == takeover.Failover
	case answer.InRecovery && !r.Settings.StandbyCluster: // its promotion is under way
		t.Leader.Timeline = 0
	default:
		t.Leader = answer.Position
	}
	return t
}

// refusalByKeys chooses among the texts that Patroni has for a request that the keys rule out.
// Its tools print and compare them.
func (r Assessor) refusalByKeys(t *takeover.Terms) string {
	c, needsSync := t.Cluster, t.Purpose == takeover.Switchover && t.Sync.Leader != ""
	notSynchronous := func(why string) string {
		return "candidate name does not match with sync_standby: " + r.Candidate + " " + why +
			"; name one of the synchronous standbys that tanistctl list shows"
	}
	isPossible := func(m dcs.Member) bool {
		return m.Name != c.LeaderName() && m.Data.APIURL != "" && (!needsSync || t.Sync.Lists(m.Name))
	}
	switch named := c.Member(r.Candidate); {
	case named != nil:
		if o := t.Objection(named, nil); o.Kind == takeover.NotSynchronous {
			return notSynchronous(o.Text)
		}
	case r.Candidate != "" && needsSync:
		return notSynchronous("is not a member")
	case r.Candidate != "":
		return "candidate does not exists"
	case r.Site != "":
		if !slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Data.Site == r.Site }) {
			return r.Action + " is not possible: can not find members in site " + r.Site
		}
	case slices.ContainsFunc(c.Members, isPossible):
	case needsSync:
		return r.Action + " is not possible: can not find sync_standby"
	default:
		return r.Action + " is not possible: cluster does not have members except leader"
	}
	return ""
}

// IsUnderWay reports whether the leader that got a request still works on it. A tanist leader whose
// server runs clears each request that it will not carry out.
func IsUnderWay(before, now dcs.Cluster) bool {
	leader := now.Member(now.LeaderName())
	return now.Failover != nil && leader != nil && leader.Name == before.LeaderName() && leader.Data.Tanist != "" &&
		(leader.Data.State == dcs.StateRunning || leader.Data.State == dcs.StateStopping)
}
