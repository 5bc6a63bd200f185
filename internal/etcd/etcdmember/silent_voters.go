package etcdmember

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

// silentVoters says since when each voting member of etcd has not answered the leader's agent.
type silentVoters map[string]time.Time

// judge names the members whose etcd is silent although their agent runs. A member key proves that
// only after a ttl, because it outlasts a lost host by that long.
func (s silentVoters) judge(now time.Time, isHealthy map[string]bool, st *ha.Status) (all []finding.Finding) {
	for _, name := range slices.Sorted(maps.Keys(isHealthy)) {
		member := st.Cluster.Member(name)
		switch {
		case isHealthy[name] || member == nil:
			delete(s, name)
		case s[name].IsZero():
			s[name] = now
		case now.Sub(s[name]) > st.Settings.TTL && !slices.ContainsFunc(member.Data.TanistFindings, isDowntime):
			f := finding.Newf(finding.StoreMemberDown, name,
				"the agent of %s is running, but its embedded etcd cannot be reached from %s", name, st.Name)
			f.Remedy = "check that the network and the firewall of " + name + " let the other members connect to " +
				"the ports in embedetcd.peer_listen and embedetcd.client_listen"
			all = append(all, f)
		}
	}
	return all
}

// isDowntime is true if the member says itself why its etcd is not running.
func isDowntime(f finding.Finding) bool { return f.Kind == finding.StoreMemberDown }
