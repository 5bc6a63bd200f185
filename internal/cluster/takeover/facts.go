package takeover

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// Facts decide whether a member may lead at all, whatever its server does and its WAL holds. They
// are a part of [Terms.Objection]. An election that is under way uses them alone: its rules compare
// the positions.
type Facts struct {
	Never          bool      // its tags forbid it to lead
	Unfitness      Unfitness // as the member itself reports it now
	isLeaving      bool      // its agent is shutting down
	NoStore        bool      // it does not reach the store, where the leader key is
	Unasked        bool      // it is not in /failsafe, so a leader without a store would not contact it
	hasForeignData bool      // its data belongs to another cluster
	isAsynchronous bool      // it is not in /sync, and may lack acknowledged commits
	isReplaced     bool      // it is in /sync, but with other data than it has now
}

// FactsOf returns the facts that anybody can know about m. a is nil if m was not polled, systemID
// is empty if it is unknown, and sync is zero if /sync does not count.
func FactsOf(m *dcs.Member, a *nodeapi.PeerAnswer, systemID string, sync synchronous.Key) Facts {
	f := Facts{
		Never:          tags.Failover(m.Data.Tags).Never,
		isAsynchronous: sync.Leader != "" && !sync.Lists(m.Name),
	}
	if a != nil {
		f.Never, f.Unfitness = f.Never || a.Tags.NoFailover, UnfitnessIn(a)
		f.isLeaving, f.NoStore = a.Leaving, a.NoStore
		f.isReplaced = a.Replaced && sync.Leader != ""
		f.hasForeignData = a.SystemID != "" && systemID != "" && a.SystemID != systemID
	}
	return f
}

// Barred is the text of the objection that follows from f; empty if there is none.
func (f Facts) Barred() string { return f.objection().Text }

func (f Facts) objection() Objection {
	switch grade, why := f.Unfitness.Worst(); {
	case f.Never:
		return final(Excluded, "is tagged as nofailover")
	case grade == Ineligible:
		return final(Unfit, why)
	case f.isLeaving:
		return final(NotReady, "is shutting down")
	case f.NoStore:
		return final(Unfit, "cannot reach the DCS")
	case grade == Unwritable:
		return final(Unfit, why)
	case f.Unasked:
		return final(Unfit, "is not in /failsafe")
	case f.hasForeignData:
		return final(OtherCluster, "has the data of another cluster")
	case f.isAsynchronous:
		return final(NotSynchronous, "is not a synchronous standby")
	case f.isReplaced:
		return final(NotSynchronous, "has a data directory that was replaced: it may be missing acknowledged commits")
	}
	return Objection{}
}

func final(kind Kind, text string) Objection { return Objection{Kind: kind, Text: text} }

func transient(kind Kind, text string) Objection {
	return Objection{Kind: kind, Text: text, Transient: true}
}
