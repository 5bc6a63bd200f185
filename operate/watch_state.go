package operate

import (
	"reflect"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

// watchedCluster is what a watch keeps of a cluster. It keeps no history and no configuration.
type watchedCluster struct {
	reported *Overview    // the caller has it too
	stable   Overview     // a copy without what moves all the time
	members  []dcs.Member // without positions
}

func newWatchedCluster(o Overview, keys dcs.Cluster) *watchedCluster {
	c := &watchedCluster{reported: &o, stable: o, members: slices.Clone(keys.Members)}
	c.stable.Members, c.stable.Findings = slices.Clone(o.Members), nil
	for i := range c.stable.Members {
		c.stable.Members[i].Lag = nil
	}
	for _, f := range o.Findings {
		essence := finding.Finding{Kind: f.Kind, Severity: f.Severity, Member: f.Member}
		c.stable.Findings = append(c.stable.Findings, essence)
	}
	for i := range c.members {
		clearPositions(&c.members[i].Data)
	}
	return c
}

func clearPositions(m *dcs.MemberData) { m.XLogLocation, m.ReceiveLSN, m.ReplayLSN = 0, 0, 0 }

func (c *watchedCluster) looksLike(other *watchedCluster) bool {
	return reflect.DeepEqual(c.stable, other.stable)
}

// mayChangeBy reports whether h, of a key in the cluster's folder, calls for a read. c is nil for a
// cluster that is not known.
func (c *watchedCluster) mayChangeBy(h dcs.Hint, folder string) bool {
	key := strings.TrimPrefix(h.Key, folder)
	if key == "status" || key == "optime/leader" || key == "tanist-renewal" { // written with renewals
		return false
	}
	member, isMember := strings.CutPrefix(key, "members/")
	var data dcs.MemberData
	if c == nil || !isMember || !h.Put || data.UnmarshalJSON(h.Value) != nil {
		return true
	}
	clearPositions(&data)
	return !slices.ContainsFunc(c.members, func(m dcs.Member) bool {
		return m.Name == member && reflect.DeepEqual(m.Data, data)
	})
}

// nameQueue has each name once, the oldest first. To remove a name, delete it from has.
type nameQueue struct {
	order []string
	has   map[string]bool
}

func (q *nameQueue) isEmpty() bool { return len(q.has) == 0 }

func (q *nameQueue) push(name string) {
	if q.isEmpty() {
		q.order, q.has = nil, map[string]bool{}
	}
	if !q.has[name] {
		q.order, q.has[name] = append(q.order, name), true
	}
}

func (q *nameQueue) pop() (name string, ok bool) {
	for !ok && !q.isEmpty() {
		name, q.order = q.order[0], q.order[1:]
		ok = q.has[name]
	}
	delete(q.has, name)
	return name, ok
}
