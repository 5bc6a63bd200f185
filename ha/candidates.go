package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// Candidate is a member that is checked for whether it may lead, regardless of its WAL position.
type Candidate struct {
	Member *dcs.Member
	Answer *PeerAnswer // its own report; nil: it was not asked, so temporary obstacles are unknown
	// SystemID is that of the cluster; "": unknown.
	SystemID string
	// Sync is /sync where it binds the cluster: a member that is not in it may lack acknowledged commits. Zero: it does not.
	Sync synchronous.Key
	// Cluster is the cluster as it was read, for reasons that hold wherever the question is asked; nil: unknown.
	Cluster *dcs.Cluster
}

// CandidateIn is a member of c, with its answer if it was asked. The rules, the REST API and tanistctl all begin here, so a reason that
// depends on the cluster reaches each of them. SystemID and Sync are left to the caller: an operator may fail over to a member outside /sync.
func CandidateIn(c *dcs.Cluster, m *dcs.Member, a *PeerAnswer) Candidate {
	return Candidate{Cluster: c, Member: m, Answer: a}
}

// Barred says why the member may not lead, as a phrase that follows its name; "": it may, as far as is known.
func (c Candidate) Barred() string {
	f := c.facts()
	return f.bar()
}

// candidateFacts are what counts when a member is asked whether it may lead.
type candidateFacts struct {
	never        bool   // its tags say that it never leads
	noWatchdog   string // why it cannot arm a watchdog that it must have; known only of this node
	aside        bool   // it answers that it stands aside: one flag tells all causes of View.StandsAside
	unfit        string // why its server could not be promoted
	unasked      bool   // it is not in /failsafe: a leader without a store would not ask it
	stranger     bool   // its data is of another cluster
	asynchronous bool   // it is not in /sync, and may lack acknowledged commits
}

// bar is the one list of reasons why a member may not lead. Races, hand-overs, the checks of requests, prompts and explanations all ask here.
func (f *candidateFacts) bar() string {
	switch {
	case f.never:
		return "is tagged as nofailover"
	case f.noWatchdog != "":
		return "must have a watchdog and cannot arm it: " + f.noWatchdog
	case f.aside:
		return "stands aside: its watchdog, guard or pre_promote has failed"
	case f.unfit != "":
		return "cannot be promoted: " + f.unfit
	case f.unasked:
		return "is not in /failsafe"
	case f.stranger:
		return "has the data of another cluster"
	case f.asynchronous:
		return "is not in /sync: it may lack acknowledged commits"
	}
	return ""
}

// facts are those that everybody can know of a member.
func (c Candidate) facts() candidateFacts {
	f := candidateFacts{never: neverLeads(c.Member), asynchronous: c.Sync.Leader != "" && !c.Sync.Lists(c.Member.Name)}
	if a := c.Answer; a != nil {
		f.never, f.aside = f.never || a.Tags.NoFailover, a.WatchdogFailed
		f.unfit = a.Unfit
		f.stranger = a.SystemID != "" && c.SystemID != "" && a.SystemID != c.SystemID
	}
	return f
}

// candidate is another member as this node knows it.
func (v *View) candidate(m *dcs.Member, a *PeerAnswer) Candidate {
	c := CandidateIn(&v.Store.Cluster, m, a)
	c.SystemID = v.localSystemID()
	return c
}

// elected is another member where it is asked whether it may lead without having been given all of the last leader's log.
func (v *View) elected(m *dcs.Member, a *PeerAnswer) Candidate {
	c := v.candidate(m, a)
	c.Sync = v.syncKey()
	return c
}

// barred says why another member may not lead while nobody does.
func (v *View) barred(now time.Time, m *dcs.Member, a *PeerAnswer) string {
	f := v.elected(m, a).facts()
	f.unasked = v.leftOutOfFailsafe(now, m.Name)
	return f.bar()
}

// selfBarred says why this node may not lead.
func (v *View) selfBarred(now time.Time) string {
	f := v.ownSettings()
	f.unfit = v.unfitDisk()
	f.noWatchdog = v.watchdogRefuses(now)
	return f.bar()
}

// forbidden is until when this node leaves the leader key to others, as the user's pre_promote has refused its promotion; zero: it has not.
func (v *View) forbidden(now time.Time) time.Time {
	l := v.last(postgres.TaskPromote)
	if l == nil || !l.Fault.Is(FaultRefused) || !v.before(now, l.At.Add(v.longestTTL(now))) {
		return time.Time{}
	}
	return l.At.Add(v.longestTTL(now))
}

// unfenced is until when this node leaves the leader key to others, as its fence could not be armed a moment ago; zero: it could, as far as
// known.
func (v *View) unfenced(now time.Time) time.Time {
	end := v.Fence.Failed.Add(v.Settings.LoopWait)
	if !v.Self.Fenced || v.Fence.Failures < fenceTries || !v.before(now, end) {
		return time.Time{}
	}
	return end
}

// StandsAside reports whether this node leaves the leader key to others for now: its guard, or a watchdog that it must have, cannot be
// armed, or the user's pre_promote has refused. Others do not wait for it, regardless of its WAL position; so a guard has to fail under a
// second leader key as well, as a lack of memory may be over by then.
func (v *View) StandsAside(now time.Time) bool {
	return v.NoWatchdog(now) || !v.forbidden(now).IsZero() || !v.unfenced(now).IsZero() && v.Fence.Failures > fenceTries
}

// ownSettings are the facts that our settings decide.
func (v *View) ownSettings() candidateFacts {
	return candidateFacts{never: v.Settings.Tags.NoFailover}
}

// neverLeads reports whether the tags of m keep it from leading.
func neverLeads(m *dcs.Member) bool { return tags.Failover(m.Data.Tags).Never }

// FailoverPriority is a member's failover_priority: 1 unless set, and 0 with nofailover.
func FailoverPriority(m *dcs.Member) int { return tags.Failover(m.Data.Tags).Priority }

// prefers reports whether a member is a better successor than another. A place in /sync counts
// first, then the logical slots that it has, then its failover_priority.
func (v *View) prefers(name, other string) bool {
	if k := v.syncKey(); k.Lists(name) != k.Lists(other) {
		return k.Lists(name)
	}
	if a, b := v.slotsLostWith(name), v.slotsLostWith(other); a != b {
		return a < b
	}
	a, b := findMember(&v.Store.Cluster, name), findMember(&v.Store.Cluster, other)
	return a != nil && b != nil && FailoverPriority(a) > FailoverPriority(b)
}

// candidates lists the members that a planned hand-over may go to, before they are asked.
func (v *View) candidates(named string) []dcs.Member {
	var c []dcs.Member
	for _, m := range v.Store.Cluster.Members {
		if m.Name == v.Self.Name || m.Data.APIURL == "" || (named != "" && m.Name != named) || v.candidate(&m, nil).Barred() != "" {
			continue
		}
		if m.Data.State == dcs.StateRunning || m.Data.State == "streaming" {
			c = append(c, m)
		}
	}
	return c
}

// candidatesLeft reports whether any candidate may still answer.
func (v *View) candidatesLeft(named string) bool { return len(v.candidates(named)) > 0 }

// couldLead finds a member that answered lately as a standby that may lead; nil: none is known. In
// quorum mode enough of them have to answer to elect one without this node's vote.
func (v *View) couldLead(now time.Time) *dcs.Member {
	votes := 0
	for _, m := range v.candidates("") {
		p := v.Peers[m.Name]
		a := &p.Answer
		if !a.Reachable || !a.InRecovery || !v.before(now, p.AskedAt.Add(v.Settings.LoopWait)) || v.elected(&m, a).Barred() != "" {
			continue
		}
		if votes >= v.syncKey().Quorum {
			return &m
		}
		votes++
	}
	return nil
}

// takesOver reports whether a member that has all of our log may lead. Its key may have expired meanwhile.
func (v *View) takesOver(a *PeerAnswer) bool {
	m := findMember(&v.Store.Cluster, a.Name)
	if m == nil {
		m = &dcs.Member{Name: a.Name}
	}
	c := v.candidate(m, a)
	if h := v.Handover; h != nil && h.Request != 0 && h.Candidate == "" { // a switchover can be given up
		c = v.elected(m, a)
	}
	return c.Barred() == "" && v.heirHasSlots(a)
}
