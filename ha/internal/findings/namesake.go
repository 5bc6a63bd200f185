package findings

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// namesakePeriod is how long another agent is reported after its last write was seen. Two agents
// write the key in turns, and a read shows only the later write.
const namesakePeriod = 10 * time.Minute

// Namesake notices another agent that writes our member key (A11). A key with another address
// proves nothing, as an earlier run may have left it. One that is written while we run does.
type Namesake struct {
	hasRead bool
	version dcs.Version // of our member key at the last read; zero if there was none
	apiURL  string      // of the other agent
	seenAt  time.Time
}

// Findings looks at the last read of the store.
func (n *Namesake) Findings(now time.Time, v *state.View) []finding.Finding {
	var key dcs.Member
	if m := state.FindMember(&v.Store.Cluster, v.Self.Name); m != nil {
		key = *m
	}
	isForeign := key.Data.APIURL != "" && key.Data.APIURL != v.Self.APIURL
	// A store that was restored may have the key of an earlier run again.
	if isForeign && n.hasRead && key.Meta.Version != n.version && !v.StoreChanged() {
		n.apiURL, n.seenAt = key.Data.APIURL, now
	}
	n.hasRead, n.version = v.Store.Known, key.Meta.Version
	if n.apiURL == "" || now.Sub(n.seenAt) >= namesakePeriod {
		return nil
	}
	// Both agents use the same words.
	return []finding.Finding{finding.Newf(finding.NameShared, v.Self.Name, "two agents run as %s: %s and %s",
		v.Self.Name, min(n.apiURL, v.Self.APIURL), max(n.apiURL, v.Self.APIURL))}
}
