package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// SyncView is synchronous_standby_names as this node has set it on its server.
type SyncView struct {
	Managed bool                `json:",omitempty"` // the value is ours; otherwise it is the user's
	Value   string              `json:",omitempty"` // that it is to have
	Told    time.Time           `json:",omitzero"`  // since when
	InForce bool                `json:",omitempty"` // each process of the server has read it
	Of      postgres.Postmaster `json:",omitzero"`  // the run of the server that this was seen in
	Shown   bool                `json:",omitempty"` // the server shows the value
	Differs time.Time           `json:",omitzero"`  // since when it has shown another one; zero: it shows this one
	// a primary used another one, and /sync may promise what that did not guarantee
	Foreign bool `json:",omitempty"`
	// what it had written when it was in effect first, or, until then, when the value was shown
	// first
	At postgres.LSN `json:",omitempty"`

	AtLeast bool `json:",omitempty"` // At is a lower bound: a restarted standby may not know its end
}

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

// SyncWish is what synchronous replication shall be, by the settings and the standbys that stream.
func (v *View) SyncWish() synchronous.Wish {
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
			member := Member(s, m)
			member.Never = member.Never || v.NameProblem(m.Name) != ""
			members = append(members, member)
		}
	}
	w.Chosen, w.Active = chooseMoving(v, members, p)
	w.Chosen = withCandidate(v, w)
	return w
}

// Member is another member as the choice of synchronous standbys sees it.
func Member(s *settings.SyncSettings, m *dcs.Member) synchronous.Member {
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
