package settings

import (
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// reconcileTags makes the fields of t and t.All say the same. This member's rules read the fields,
// while the other members and the tools read All from the member key. If they differed, the others
// would wait for a member that never takes over, or choose it as the synchronous standby.
//
// Tags that were read from a file agree already, and are published as they were written.
func reconcileTags(t Tags) Tags {
	all := t.All
	priorities := map[string]int{"failover_priority": t.FailoverPriority, "sync_priority": t.SyncPriority}
	for tag, priority := range priorities {
		// A struct literal has 0 and DefaultSettings has 1, so neither shows an intention.
		if priority != 0 && priority != 1 && !tags.Equals(all[tag], priority) {
			all = WithParameter(all, tag, any(priority))
		}
	}
	published := tags.Parse(all)
	for tag, isMissing := range map[string]bool{
		"nofailover":    t.NoFailover && !published.NoFailover,
		"nosync":        t.NoSync && !published.NoSync,
		"noloadbalance": t.NoLoadBalance && !published.NoLoadBalance,
		"clonefrom":     t.CloneFrom && !published.CloneFrom,
		"nostream":      t.NoStream && !published.NoStream,
	} {
		if isMissing {
			all = WithParameter(all, tag, any(true))
		}
	}
	if t.ReplicateFrom != "" && t.ReplicateFrom != published.ReplicateFrom {
		all = WithParameter(all, "replicatefrom", any(t.ReplicateFrom))
	}
	return tags.Parse(all)
}
