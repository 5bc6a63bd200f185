// Package tags reads the tags of a member. A tag is published as it was written, so a number may be
// a string, and every reader has to come to the same result.
package tags

import (
	"reflect"

	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Parse reads the tags that a member publishes.
func Parse(all map[string]any) nodeapi.Tags {
	failover, sync := Failover(all), Sync(all)
	return nodeapi.Tags{
		NoFailover: failover.Never, FailoverPriority: failover.Priority,
		NoSync: sync.Never, SyncPriority: sync.Priority,
		NoLoadBalance: True(all["noloadbalance"]), CloneFrom: True(all["clonefrom"]),
		NoStream: True(all["nostream"]), ReplicateFrom: ReplicateFrom(all), All: all,
	}
}

// Rank combines a pair of tags: a flag such as nofailover, and its priority.
type Rank struct {
	Never    bool
	Priority int // 1 unless set, 0 with Never, and not below 0
}

// Failover reads nofailover and failover_priority.
func Failover(all map[string]any) Rank { return rankOf(all["nofailover"], all["failover_priority"]) }

// Sync reads nosync and sync_priority.
func Sync(all map[string]any) Rank { return rankOf(all["nosync"], all["sync_priority"]) }

// rankOf treats a priority of 0 or less as the flag being on, unless the flag is given as well.
func rankOf(flag, priority any) Rank {
	n, ok := parseInteger(priority)
	if !ok {
		n = 1
	}
	if True(flag) || flag == nil && n <= 0 {
		return Rank{Never: true}
	}
	return Rank{Priority: int(max(n, 0))}
}

// True reads a boolean tag. Unlike in the settings, any number other than 0 counts as on.
func True(tag any) bool {
	if on, ok := document.BoolOf(tag); ok {
		return on
	}
	n, ok := parseInteger(tag)
	return ok && n != 0
}

// Equals reports whether a tag is the number n.
func Equals(tag any, n int) bool {
	have, ok := parseInteger(tag)
	return ok && have == int64(n)
}

func parseInteger(tag any) (int64, bool) {
	switch v := reflect.ValueOf(tag); { // an embedding program may use any of Go's integers
	case v.CanInt():
		return v.Int(), true
	case v.CanUint():
		return int64(v.Uint()), true
	}
	return document.IntegerOf(tag, "")
}

// ReplicateFrom reads the name of the member to stream from, or returns "".
func ReplicateFrom(all map[string]any) string {
	from, _ := all["replicatefrom"].(string)
	return from
}
