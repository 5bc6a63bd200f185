package state

import (
	"cmp"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// SyncKey is /sync as it binds this cluster: it does as long as it is there. A leader that has
// heard that synchronous mode is off has deleted it; one that has not went on to promise what it
// says. The first release never wrote it, and what is left there of an earlier time says nothing.
func (v *View) SyncKey() synchronous.Key {
	s, last := v.Store.Cluster.Sync, v.Vacancy.Last
	if s == nil || last != nil && last.Data.Tanist != "" && last.Data.TanistFormat < dcs.MemberFormat {
		return synchronous.Key{}
	}
	return synchronous.KeyOf(s)
}

// SyncTarget is what synchronous replication shall be, by the settings and the standbys that stream.
func (v *View) SyncTarget() synchronous.Wish {
	s := &v.Settings.Sync
	w := synchronous.Wish{Mode: cmp.Or(s.Mode, synchronous.Off), Strict: s.Strict, Count: max(s.Count, 1)}
	// a closed server keeps its last standbys in /sync: they may have to take over
	w.Strict = w.Strict || v.Local.Obs.Held
	// what is none, the server has refused
	w.Own, _ = postgres.ParseSyncNames(v.Settings.Postgres.Parameters["synchronous_standby_names"])
	sql := v.Local.Obs.SQL
	if w.Mode == synchronous.Off || sql == nil {
		return w
	}
	p := synchronous.Policy{Mode: w.Mode, Count: w.Count, MaxLag: s.MaxLag, Place: place(v.Settings.Tags.All, s.Per), End: sql.Flush,
		Applied: v.Settings.Postgres.Parameter(postgres.RolePrimary, "synchronous_commit") == "remote_apply"}
	var members []synchronous.Member
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name {
			member := SyncMember(s, m)
			member.Never = member.Never || v.SyncNameProblem(m.Name) != ""
			members = append(members, member)
		}
	}
	w.Chosen, w.Active = chooseMoving(v, members, p)
	w.Chosen = withCandidate(v, w)
	return w
}

// SyncMember is another member as the choice of synchronous standbys sees it.
func SyncMember(s *settings.SyncSettings, m *dcs.Member) synchronous.Member {
	rank := tags.Sync(m.Data.Tags)
	return synchronous.Member{Name: m.Name, Running: m.Data.State == dcs.StateRunning, Never: rank.Never,
		NoFailover: NeverLeads(m), Priority: rank.Priority, ReplicateFrom: ReplicateFrom(m), Place: place(m.Data.Tags, s.Per)}
}

// place is the value of the tag by which standbys are spread.
func place(all map[string]any, per string) string {
	if all[per] == nil {
		return ""
	}
	return fmt.Sprint(all[per])
}
