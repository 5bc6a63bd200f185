// Package tags reads the tags of a member. A tag is published as it was written, so a number may be
// a string, and every reader has to come to the same result.
package tags

import "github.com/tanist-ha/tanist/internal/input/document"

// Rank is what a pair of tags says: a flag such as nofailover, and the priority that goes with it.
type Rank struct {
	Never    bool
	Priority int // 1 unless set, 0 with Never, and not below 0
}

// Failover reads nofailover and failover_priority.
func Failover(all map[string]any) Rank { return rank(all["nofailover"], all["failover_priority"]) }

// Sync reads nosync and sync_priority.
func Sync(all map[string]any) Rank { return rank(all["nosync"], all["sync_priority"]) }

// rank lets a priority of 0 or less stand for the flag, unless the flag is set as well.
func rank(flag, priority any) Rank {
	n, ok := integer(priority)
	if !ok {
		n = 1
	}
	if True(flag) || flag == nil && n <= 0 {
		return Rank{Never: true}
	}
	return Rank{Priority: int(max(n, 0))}
}

// True reads a tag that is on or off.
func True(tag any) bool {
	if on, ok := document.BoolOf(tag); ok {
		return on
	}
	n, ok := integer(tag)
	return ok && n != 0
}

func integer(tag any) (int64, bool) {
	if n, ok := tag.(int); ok { // set by an embedding program
		return int64(n), true
	}
	return document.IntegerOf(tag, "")
}
