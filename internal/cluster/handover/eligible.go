package handover

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// Exclusions says, by name, why a member may not even be named in a request: it leads, is paused,
// or is tagged. Whatever else its key says may be out of date.
func Exclusions(c dcs.Cluster) map[string]takeover.Objection {
	all := map[string]takeover.Objection{}
	terms := takeover.FromKeys(takeover.Failover, &c, new(overview.InForce(c)))
	for _, m := range c.Members {
		if o := terms.Objection(&m, nil); o.Kind == takeover.Excluded {
			all[m.Name] = o
		}
	}
	return all
}

// Eligible lists the members that may be named in a request, sorted by name.
func Eligible(c dcs.Cluster) []string {
	var names []string
	excluded := Exclusions(c)
	for _, m := range c.Members {
		if !excluded[m.Name].Stands() {
			names = append(names, m.Name)
		}
	}
	return names
}

// IsAsynchronous reports whether the cluster replicates synchronously, but not to the candidate.
func IsAsynchronous(c dcs.Cluster, candidate string) bool {
	key := synchronous.KeyOf(c.Sync)
	return key.Leader != "" && overview.InForce(c).Sync.On() && !key.Lists(candidate)
}
