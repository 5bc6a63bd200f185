package ha

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// Synchronous replication: package synchronous says which step comes next, and why no acknowledged commit is lost. Here stands what it has to know of this node
// and its cluster.

// SyncSettings say how commits are replicated.
type SyncSettings struct {
	Mode   synchronous.Mode `json:",omitempty"` // synchronous_mode; "" is Off
	Strict bool             `json:",omitempty"` // synchronous_mode_strict: without a standby, commits wait
	Count  int              `json:",omitempty"` // synchronous_node_count
	MaxLag int64            `json:",omitempty"` // maximum_lag_on_syncnode in bytes; not above zero: any
	Per    string           `json:",omitempty"` // the tag by which synchronous standbys are spread, as over regions
	Demand bool             `json:",omitempty"` // a lowered synchronous_commit is a fault: /health of the leader fails
	// CatchUp is how long a primary that restarted after a crash waits for its standbys before it hands over to one; 0: 30 s.
	CatchUp time.Duration `json:",omitempty"`
}

// On reports whether commits are replicated synchronously.
func (s SyncSettings) On() bool { return s.Mode != "" && s.Mode != synchronous.Off }

// SyncView is synchronous_standby_names as this node has set it on its server.
type SyncView struct {
	Managed bool                `json:",omitempty"` // the value is ours; otherwise it is the user's
	Value   string              `json:",omitempty"` // that it is to have
	Told    time.Time           `json:",omitzero"`  // since when
	InForce bool                `json:",omitempty"` // each process of the server has read it
	Of      postgres.Postmaster `json:",omitzero"`  // the run of the server that this was seen in
	Shown   bool                `json:",omitempty"` // the server shows the value
	Differs time.Time           `json:",omitzero"`  // since when it has shown another one; zero: it shows this one
	Foreign bool                `json:",omitempty"` // a primary used another one, and /sync may promise what that did not guarantee
	At      postgres.LSN        `json:",omitempty"` // what it had written when it was in effect first, or, until then, when the value was shown first

	AtLeast bool `json:",omitempty"` // At is a lower bound: a restarted standby may not know its end
}

// syncKey is /sync as it binds this cluster: it does as long as it is there. A leader that has heard that synchronous mode is off has deleted it; one that has not
// went on to promise what it says. The first release never wrote it, and what is left there of an earlier time says nothing.
func (v *View) syncKey() synchronous.Key {
	s, last := v.Store.Cluster.Sync, v.Vacancy.Last
	if s == nil || last != nil && last.Data.Tanist != "" && last.Data.TanistFormat < dcs.MemberFormat {
		return synchronous.Key{}
	}
	return synchronous.KeyOf(s)
}

// syncWish is what synchronous replication shall be, by the settings and the standbys that stream.
func (v *View) syncWish() synchronous.Wish {
	s := &v.Settings.Sync
	w := synchronous.Wish{Mode: cmp.Or(s.Mode, synchronous.Off), Strict: s.Strict, Count: max(s.Count, 1)}
	w.Strict = w.Strict || v.Local.Obs.Held                                                         // a closed server keeps its last standbys in /sync: they may have to take over
	w.Own, _ = postgres.ParseSyncNames(v.Settings.Postgres.Parameters["synchronous_standby_names"]) // what is none, the server has refused
	sql := v.Local.Obs.SQL
	if w.Mode == synchronous.Off || sql == nil {
		return w
	}
	p := synchronous.Policy{Mode: w.Mode, Count: w.Count, MaxLag: s.MaxLag, Place: place(v.Settings.Tags.All, s.Per), End: sql.Flush,
		Applied: v.Settings.Postgres.Parameter(postgres.RolePrimary, "synchronous_commit") == "remote_apply"}
	var members []synchronous.Member
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name {
			member := s.member(m)
			member.Never = member.Never || v.nameProblem(m.Name) != ""
			members = append(members, member)
		}
	}
	w.Chosen, w.Active = v.chooseMoving(members, p)
	w.Chosen = v.withCandidate(w)
	return w
}

// member is another member as the choice of synchronous standbys sees it.
func (s *SyncSettings) member(m *dcs.Member) synchronous.Member {
	rank := tags.Sync(m.Data.Tags)
	return synchronous.Member{Name: m.Name, Running: m.Data.State == dcs.StateRunning, Never: rank.Never,
		NoFailover: neverLeads(m), Priority: rank.Priority, ReplicateFrom: replicateFrom(m), Place: place(m.Data.Tags, s.Per)}
}

// place is the value of the tag by which standbys are spread.
func place(all map[string]any, per string) string {
	if all[per] == nil {
		return ""
	}
	return fmt.Sprint(all[per])
}

// syncState is how things are for package synchronous.
func (v *View) syncState() synchronous.State {
	s := synchronous.State{Leader: v.Self.Name, Key: synchronous.KeyOf(v.Store.Cluster.Sync), InForce: !v.Sync.Managed || v.Sync.InForce}
	if sql := v.Local.Obs.SQL; sql != nil {
		s.Names, _ = postgres.ParseSyncNames(sql.SynchronousStandbyNames) // the server has taken it
		s.Confirmed = synchronous.Confirmed(v.memberSenders(), v.Sync.At)
		if v.Settings.Sync.On() {
			s.Names = v.memberNames(s.Names, s.Key.Voters)
		}
	}
	if !s.InForce && v.Sync.Told.IsZero() && s.Key.Copies() <= 0 {
		// Nothing relies on the value that was found, so it may be replaced at once. It may name
		// any client, also one whose sender is never idle.
		s.InForce, s.Confirmed = true, nil
	}
	if v.Sync.Foreign && v.Settings.Sync.On() { // as if there were no names
		s.InForce, s.Names, s.Confirmed = true, postgres.SyncNames{}, nil
	}
	return s
}

// syncStep turns a step into what this node does.
func (v *View) syncStep(s synchronous.Step) Verdict {
	c := v.Store.Cluster.Sync
	prev := dcs.Version(0)
	if c != nil {
		prev = c.Version
	}
	switch s.Do {
	case synchronous.WriteKey:
		return act(s.Why, WriteSync{v.Lease.Leader, prev, s.Key.Sync()})
	case synchronous.DeleteKey:
		return act(s.Why, WriteSync{Leader: v.Lease.Leader, Prev: prev})
	case synchronous.SetNames:
		if !v.Settings.Sync.On() {
			return act(s.Why, SetSyncNames{Value: s.Names.String()})
		}
		if len(s.Names.Names) == 0 && v.primary() {
			s.Why += v.fallBack()
		}
		return act(s.Why, SetSyncNames{Managed: true, Value: v.serverNames(s.Names)})
	}
	return pass(s.Why)
}

// syncBefore is what /sync is to say again when the leader key is given up before the server has taken a write: whoever could have led
// instead may do so. nil: it stays as it is.
func (v *View) syncBefore() *dcs.Sync {
	o, server := &v.Local.Obs, v.Local.Dead
	if v.running() {
		server = *o.Postmaster
	}
	ended := !v.running() && o.Control != nil && o.Control.State == postgres.ControlShutDownInRecovery
	asked := o.PromotionAsked || v.Local.PromotionAsked == server && server != postgres.Postmaster{}
	if v.mayWrite() || !o.Standby || asked && !ended {
		return nil
	}
	return v.Lease.SyncBefore
}

// serverSettings are those that the server is given: the cluster's, with synchronous_standby_names as we want them.
func (v *View) serverSettings() postgres.Settings {
	s := v.Settings.Postgres
	s.SyncSlots, s.Feedback = v.syncsSlotsItself(), v.relaysFeedback()
	s.StandbySlots, s.KeepStandbySlots = v.standbySlots()
	if v.Settings.StandbyCluster {
		s.RecoveryConf, s.Parameters = v.standbyConf(s.RecoveryConf), v.standbyParameters()
		s.StandbyCluster, s.OnlyArchive = true, v.onlyArchive()
		if v.leadsStandbys() && len(s.Roles) > 0 { // for the server itself, it is one standby of two kinds
			s.Roles = maps.Clone(s.Roles)
			s.Roles[postgres.RoleReplica] = s.Roles[postgres.RoleStandbyLeader]
		}
	}
	if !v.Sync.Managed {
		// What the mode is, only the store knows for certain; and as long as /sync is there, it promises what these names keep.
		s.KeepSyncNames = v.Settings.Sync.On() || !v.Store.Known || v.Store.Cluster.Sync != nil
		return s
	}
	s.Parameters, s.OwnSyncNames = with(s.Parameters, "synchronous_standby_names", v.Sync.Value), true
	if _, set := s.Parameters["restart_after_crash"]; !set && v.Settings.Sync.On() && !v.Settings.Paused {
		s.Parameters["restart_after_crash"] = "off" // after a backend's crash PostgreSQL would come back open; the agent restarts it closed
	}
	return s
}

// syncDuty reports whether a leader counts on this standby: it is in /sync.
func (v *View) syncDuty() bool {
	k := v.syncKey()
	return v.standby() && k.Leader != v.Self.Name && k.Voters.Has(v.Self.Name)
}

// stepsDown reports whether this standby asks to be released from synchronous duty: it is about to go, and commits would wait for it. It waits for two loops at most.
func (v *View) stepsDown(now time.Time) (until time.Time, yes bool) {
	since := v.Shutdown
	if v.Order != nil {
		since = v.Order.Since
	}
	until = since.Add(2 * v.Settings.LoopWait)
	return until, !since.IsZero() && v.syncDuty() && v.before(now, until)
}

// earlyCommits says whose commits are acknowledged before a synchronous standby has them.
func (v *View) earlyCommits() []string {
	if !v.Settings.Sync.On() || !v.primary() {
		return nil
	}
	return v.Local.Obs.EarlyCommits
}

// syncNotices tell of them, and of names that are not ours.
func (v *View) syncNotices() (n []string) {
	if sql := v.Local.Obs.SQL; sql != nil && v.Sync.Foreign && sql.SynchronousStandbyNames != v.Sync.Value {
		n = append(n, fmt.Sprintf("the server uses synchronous_standby_names = %q instead of the agent's %q: somebody has overridden it", sql.SynchronousStandbyNames, v.Sync.Value))
	}
	for _, who := range v.earlyCommits() {
		n = append(n, EarlyCommits+who)
	}
	return n
}

// EarlyCommits begins each sentence about commits that do not wait for the synchronous standbys.
const EarlyCommits = "acknowledged before a synchronous standby has them: commits of "

// returning names synchronous standbys that are given time to come back to a server that was just started: they need a second to notice that it runs. It would do
// without them at once otherwise.
func (v *View) returning(now time.Time) synchronous.Names {
	l := v.last(postgres.TaskStart)
	if l == nil || !l.Task.AsPrimary || !v.Settings.Sync.On() || !v.before(now, l.At.Add(v.Settings.HandoverTimeout)) {
		return nil
	}
	return synchronous.KeyOf(v.Store.Cluster.Sync).Voters.Without(v.syncWish().Active...)
}
