package restclient

import (
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// parseTags parses the tags that a member reports.
func parseTags(all map[string]any) ha.Tags {
	failover, sync := tags.Failover(all), tags.Sync(all)
	from, _ := all["replicatefrom"].(string)
	return ha.Tags{
		NoFailover: failover.Never, FailoverPriority: failover.Priority,
		NoSync: sync.Never, SyncPriority: sync.Priority,
		NoLoadBalance: tags.True(all["noloadbalance"]), CloneFrom: tags.True(all["clonefrom"]),
		NoStream: tags.True(all["nostream"]), ReplicateFrom: from, All: all,
	}
}
