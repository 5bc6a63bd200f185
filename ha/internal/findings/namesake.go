package findings

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

// namesakePeriod is how long another agent is reported after its last write was seen. Two agents
// write the key in turns, and a read shows only the later write.
const namesakePeriod = 10 * time.Minute

// Namesake notices another agent that writes our member key (A11). A key with another address,
// or of another data directory, proves nothing, as an earlier run may have left it. One that is
// written while we run does.
type Namesake struct {
	Member, APIURL string // of this agent

	hasRead bool
	version dcs.Version // of our member key at the last read; zero if there was none
	other   string      // the APIURL of the other agent
	seenAt  time.Time
	dirIDs  []string // those that we have had: a reinitialization may replace the directory
}

// AddOwnDir records the id of our data directory. It ignores an empty one.
func (n *Namesake) AddOwnDir(id string) {
	if id != "" && !slices.Contains(n.dirIDs, id) {
		n.dirIDs = append(n.dirIDs, id)
	}
}

// isOthers reports whether this run of the agent cannot have written m.
func (n *Namesake) isOthers(m *dcs.MemberData) bool {
	return m.APIURL != "" && (m.APIURL != n.APIURL || m.TanistDirID != "" && !slices.Contains(n.dirIDs, m.TanistDirID))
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
		if n.isOthers(&m.Data) && n.hasRead && version != n.version && !isReplaced {
			n.other, n.seenAt = m.Data.APIURL, now
		}
	}
	n.hasRead, n.version = true, version
	if n.other == "" || now.Sub(n.seenAt) >= namesakePeriod {
		return nil
	}
	if n.other == n.APIURL {
		return []finding.Finding{finding.Newf(finding.NameShared, n.Member,
			"two agents run as %s, and both publish %s: one machine may be a clone of the other", n.Member, n.APIURL)}
	}
	// Both agents use the same words.
	return []finding.Finding{finding.Newf(finding.NameShared, n.Member, "two agents run as %s: %s and %s",
		n.Member, min(n.other, n.APIURL), max(n.other, n.APIURL))}
}
