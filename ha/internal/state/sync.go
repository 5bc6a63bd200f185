package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// SyncKey is /sync if it binds this cluster, which it does as long as it exists. A leader that has
// learned that synchronous mode is off has deleted it. One that has not still kept its promise. The
// first release never wrote /sync, so after such a leader it is a leftover and does not count.
func (v *View) SyncKey() synchronous.Key {
	s, last := v.Store.Cluster.Sync, v.Vacancy.Last
	if s == nil || last != nil && last.Data.Tanist != "" && last.Data.TanistFormat < dcs.MemberFormat {
		return synchronous.Key{}
	}
	return synchronous.KeyOf(s)
}

// SyncWish is the wanted state of synchronous replication, as far as the settings decide it. It
// chooses no standby.
func (v *View) SyncWish() synchronous.Wish {
	s := &v.Settings.Sync
	w := synchronous.Wish{Mode: cmp.Or(s.Mode, synchronous.Off), Strict: s.Strict, Count: max(s.Count, 1)}
	// a closed server keeps its last standbys in /sync: they may have to take over
	w.Strict = w.Strict || v.AwaitsCatchUp()
	// An invalid value is ignored: the server has refused it too.
	w.Own, _ = postgres.ParseSyncNames(v.Settings.Postgres.Parameters["synchronous_standby_names"])
	if w.Restricted = s.CrossSiteFor(v.Settings.Site).Restricts(); w.Restricted {
		// A member without a key is not permitted: it may return in any site.
		for i := range v.Store.Cluster.Members {
			if m := &v.Store.Cluster.Members[i]; s.Permits(v.Settings.Site, m.Data.Site) {
				w.Permitted = w.Permitted.With(m.Name)
			}
		}
	}
	return w
}

// SyncTarget is SyncWish with the standbys that stream. sql are the facts of the last observation,
// and must not be nil: a server that cannot be asked may well have standbys.
func (v *View) SyncTarget(sql *postgres.SQLFacts) synchronous.Wish {
	s, w := &v.Settings.Sync, v.SyncWish()
	if w.Mode == synchronous.Off {
		return w
	}
	var sites synchronous.CrossSite // the zero value is that of tanist.synchronous_per
	if s.CrossSite.UsesSites() {
		sites = s.CrossSiteFor(v.Settings.Site)
	}
	w.Chosen, w.Active = chooseStandbys(v, sql, sites)
	w.Chosen = withSwitchoverCandidate(v, sql, w.Chosen)
	return w
}

// chooseStandbys names the standbys that should be synchronous, and those that could be.
func chooseStandbys(v *View, sql *postgres.SQLFacts, sites synchronous.CrossSite) (chosen, active synchronous.Names) {
	s := &v.Settings.Sync
	p := synchronous.Policy{
		Mode:      s.Mode,
		Count:     max(s.Count, 1),
		MaxLag:    s.MaxLag,
		CrossSite: sites,
		Place:     placeOf(s, v.Settings.Site, v.Settings.Tags.All),
		End:       sql.Flush,
		Applied:   v.Settings.Postgres.Parameter(postgres.RolePrimary, "synchronous_commit") == "remote_apply",
	}
	var members []synchronous.Member
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name {
			member := SyncMember(s, m)
			member.Never = member.Never || v.SyncNameProblem(m.Name) != ""
			members = append(members, member)
		}
	}
	return chooseFitStandbys(v, members, p)
}

// SyncMember is another member as the choice of synchronous standbys sees it.
func SyncMember(s *settings.SyncSettings, m *dcs.Member) synchronous.Member {
	rank := tags.Sync(m.Data.Tags)
	// One that admits nobody streams nevertheless, and may wait for a commit that waits for it.
	// No hand-over goes to it, so it is the last choice.
	isUnopened := m.Data.State == dcs.StateStarting && m.Data.TanistUnopened
	handicap, _ := takeover.UnfitnessOf(m).Handicap()
	return synchronous.Member{
		Name:          m.Name,
		Running:       m.Data.State == dcs.StateRunning || isUnopened,
		Never:         rank.Never,
		NoFailover:    NeverLeads(m) || isUnopened,
		LacksLocale:   handicap == takeover.Degraded,
		Priority:      rank.Priority,
		ReplicateFrom: ReplicateFrom(m),
		Place:         placeOf(s, m.Data.Site, m.Data.Tags),
	}
}

// placeOf is a member's site, or its value of the tag by which standbys are spread.
func placeOf(s *settings.SyncSettings, site string, tags map[string]any) string {
	switch {
	case s.CrossSite.UsesSites():
		return site
	case tags[s.Per] == nil:
		return ""
	}
	return fmt.Sprint(tags[s.Per])
}

// ManagesStandbySlots reports whether the agent keeps synchronized_standby_slots in this cluster. A
// value of the user overrules ours wherever it is set; here it only saves the reloads.
func (v *View) ManagesStandbySlots() bool {
	s := &v.Settings.Postgres
	return s.UseSlots && v.MayHaveLogicalSlots() && !v.Settings.StandbyCluster &&
		s.Parameter(postgres.RolePrimary, "synchronized_standby_slots") == ""
}

// VoterSlots are the slots of the members in /sync, where consumers wait for them. A leader keeps
// these slots even after member_slots_ttl: a slot that is gone holds no consumer back.
func (v *View) VoterSlots() []string {
	sql := v.Local.Obs.SQL
	if v.Store.Cluster.Sync == nil || !v.Leads() || sql == nil || sql.ServerVersion < SlotSyncVersion ||
		!v.ManagesStandbySlots() {
		return nil
	}
	return SlotNames(synchronous.KeyOf(v.Store.Cluster.Sync).Voters.Without(v.Self.Name))
}

// SlotNames returns the slot name of each member.
func SlotNames(members []string) []string {
	var slots []string
	for _, name := range members {
		slots = append(slots, postgres.SlotName(name))
	}
	return slots
}

// CatchUpDeadline is when a closed server stops just waiting for its standbys, and looks for one to
// hand over to.
func (v *View) CatchUpDeadline() time.Time {
	return v.Local.Held.Add(cmp.Or(v.Settings.Sync.CatchUp, defaultCatchUpTimeout))
}

// defaultCatchUpTimeout is the default of SyncSettings.CatchUp.
const defaultCatchUpTimeout = 30 * time.Second
