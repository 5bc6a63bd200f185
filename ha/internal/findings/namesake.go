package findings

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

// namesakePeriod is how long another agent is reported after its last write was seen. Two agents
// write the key in turns, and a read shows only the later write.
const namesakePeriod = 10 * time.Minute

// Namesake notices another agent that writes our member key (A11). A key with another address
// proves nothing, as an earlier run may have left it. One that is written while we run does.
type Namesake struct {
	Member, APIURL string // of this agent

	hasRead bool
	version dcs.Version // of our member key at the last read; zero if there was none
	other   string      // the APIURL of the other agent
	seenAt  time.Time
}

// Findings looks at a read of the store. One that was restored, and is replaced, may have the key
// of an earlier run again.
func (n *Namesake) Findings(now time.Time, members []dcs.Member, isReplaced bool) []finding.Finding {
	var version dcs.Version
	for i := range members {
		m := &members[i]
		if m.Name != n.Member {
			continue
		}
		version = m.Meta.Version
		if url := m.Data.APIURL; url != "" && url != n.APIURL && n.hasRead && version != n.version && !isReplaced {
			n.other, n.seenAt = url, now
		}
	}
	n.hasRead, n.version = true, version
	if n.other == "" || now.Sub(n.seenAt) >= namesakePeriod {
		return nil
	}
	// Both agents use the same words.
	return []finding.Finding{finding.Newf(finding.NameShared, n.Member, "two agents run as %s: %s and %s",
		n.Member, min(n.other, n.APIURL), max(n.other, n.APIURL))}
}
