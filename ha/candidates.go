package ha

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
)

// Candidate is a member that is checked for whether it may lead, regardless of its WAL position.
// Make one with [CandidateIn]. Its method Barred returns why the member may not lead, or "" if it
// may. MissingSlots lists the logical slots that would be lost if it led. See [state.Candidate] for
// the fields.
type Candidate = state.Candidate

// CandidateIn returns member m of c as the named candidate of a switchover. a is its answer to a
// poll; with nil, Barred checks only what the store shows. A failover has fewer conditions: for
// those, fill in a [Candidate] directly.
func CandidateIn(c *dcs.Cluster, m *dcs.Member, a *PeerAnswer) Candidate {
	return state.SwitchoverCandidate(c, m, a)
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
