package ha

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// Candidate is a member that is checked for whether it may lead. Make one with [CandidateIn].
type Candidate struct {
	Member *dcs.Member
	Answer *PeerAnswer // its own report; nil if not polled, so temporary obstacles are unknown
	// SystemID is the cluster's system identifier; empty if unknown.
	SystemID string
	// Sync is /sync if it binds the cluster, and zero otherwise. A member that is not in it may
	// lack acknowledged commits.
	Sync synchronous.Key
	// Cluster is the cluster as it was read; nil if unknown.
	Cluster *dcs.Cluster

	isForSwitchover bool
}

// CandidateIn returns member m of c as the named candidate of a switchover. a is its answer to a
// poll; with nil, Barred checks only what the store shows. A failover has fewer conditions: for
// those, fill in a [Candidate] directly.
func CandidateIn(c *dcs.Cluster, m *dcs.Member, a *PeerAnswer) Candidate {
	candidate := Candidate{Cluster: c, Member: m, Answer: a, isForSwitchover: c != nil}
	if c != nil && c.Initialize != nil {
		candidate.SystemID = c.Initialize.SystemID
	}
	return candidate
}

// Barred says why the member may not lead now, as a phrase that follows its name. It is empty if it
// may, as far as is known.
func (c Candidate) Barred() string {
	if why := takeover.FactsOf(c.Member, c.Answer, c.SystemID, c.Sync).Barred(); why != "" || !c.isForSwitchover {
		return why
	}
	settings := DefaultSettings()
	if config := c.Cluster.Config; config != nil {
		if s, err := Merge(settings, config.Raw); err == nil { // the agents report an invalid one
			settings = s
		}
	}
	terms := takeover.FromKeys(takeover.Switchover, c.Cluster, &settings)
	terms.Named, terms.SystemID = true, c.SystemID
	return terms.Objection(c.Member, c.Answer).Text
}

// MissingSlots lists the logical slots that would be lost if the member led, by what the leader has
// last published. It is empty if the member has not reported its slots.
func (c Candidate) MissingSlots() []string {
	if c.Cluster == nil || c.Answer == nil {
		return nil
	}
	return takeover.MissingSlots(c.Answer, takeover.PublishedSlots(c.Cluster.Status))
}

// FailoverPriority is a member's failover_priority: 1 unless set, and 0 with nofailover.
func FailoverPriority(m *dcs.Member) int { return state.FailoverPriority(m) }

// SharedSlots are sentences about members of which only one can stream, as their replication slots
// have the same name.
func SharedSlots(members []dcs.Member) (sentences []string) {
	for _, f := range keyfindings.SlotNameClashes(members) {
		sentences = append(sentences, f.Message+"; give the other one another name")
	}
	return sentences
}

// EarlyCommits begins each sentence about commits that do not wait for the synchronous standbys.
const EarlyCommits = keyfindings.EarlyCommitsPrefix
