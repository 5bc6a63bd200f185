package state

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// LongestTTL is the largest ttl in force during the last such ttl: no lease that another node was
// granted can outlive it (safety: W).
func (v *View) LongestTTL(now time.Time) time.Duration {
	if v.LastTTL > v.Settings.TTL && v.Before(now, v.TTLChanged.Add(v.LastTTL)) {
		return v.LastTTL
	}
	return v.Settings.TTL
}

// shortestTTL is the smallest ttl in force during the last longestTTL: another member's promise may
// be counted with it.
func (v *View) shortestTTL(now time.Time) time.Duration {
	if v.LeastTTL != 0 && v.LeastTTL < v.Settings.TTL && v.Before(now, v.TTLChanged.Add(v.LongestTTL(now))) {
		return v.LeastTTL
	}
	return v.Settings.TTL
}

// IsRunning reports whether a postmaster runs on our data directory.
func (v *View) IsRunning() bool { return v.Local.Known && v.Local.Obs.Postmaster != nil }

// MayWrite reports whether the server may be acknowledging commits of ordinary clients; in doubt it
// says yes.
func (v *View) MayWrite() bool {
	if t := v.Task; t != nil && (t.Task.Kind == postgres.TaskPromote || t.Task.AsPrimary || t.Task.Kind == postgres.TaskOpen) {
		return true
	}
	o := &v.Local.Obs
	if !v.IsRunning() || v.IsClosedToClients() || v.IsFinishingShutdown() {
		return false
	}
	if v.PromotionPending() {
		return true
	}
	if o.SQL != nil {
		return !o.SQL.InRecovery
	}
	return !o.Standby
}

// PromotionPending reports whether this server was told to promote: a busy startup process obeys
// long after the order was given up, so that only a stop ends it.
func (v *View) PromotionPending() bool {
	p := v.Local.Obs.Postmaster
	return p != nil && (*p == v.Local.PromotionAsked || v.Local.Obs.PromotionAsked)
}

// IsClosedToClients reports whether ordinary clients are kept out: the cluster was made, and not opened yet.
func (v *View) IsClosedToClients() bool { return v.Local.Closed || v.Local.Obs.Closed }

// IsPrimary reports whether the server is known to run, not in recovery. Where it lets clients in,
// but not us, its control file says so.
func (v *View) IsPrimary() bool {
	o := &v.Local.Obs
	if o.SQL == nil {
		return v.IsRunning() && o.Refused && o.Control != nil && o.Control.State == postgres.ControlInProduction
	}
	return v.IsRunning() && !o.SQL.InRecovery
}

// IsStandby reports whether the server is known to run in recovery.
func (v *View) IsStandby() bool {
	return v.IsRunning() && v.Local.Obs.SQL != nil && v.Local.Obs.SQL.InRecovery
}

// HoldsKey reports whether the leader key is ours as far as the store has said, whether or not that
// may still be believed.
func (v *View) HoldsKey() bool { return v.Lease.State == LeaseHeld }

// Budget is that of our authority, within what the watchdog leaves of it, and with renewals as the
// store wants them.
func (v *View) Budget() Budget {
	a := v.WatchdogBoundedAuthority()
	return NewBudget(a, v.Settings.LoopWait).paced(a, v.Session.Pace)
}

// OtherLeader is the leader if it is somebody else's key; nil otherwise.
func (v *View) OtherLeader() *dcs.Leader {
	l := v.Store.Cluster.Leader
	if l == nil || (v.Session.ID != "" && l.Meta.Session == v.Session.ID) {
		return nil
	}
	return l
}

// IsVacant reports whether the store showed no leader key when it was last read.
func (v *View) IsVacant() bool { return v.Store.Known && v.Store.Cluster.Leader == nil }

// SystemID is that of the cluster, "" while it is not founded. Garbage in the key is none: the
// leader writes over it.
func (v *View) SystemID() string {
	if i := v.Store.Cluster.Initialize; i != nil && dcs.ValidSystemID(i.SystemID) {
		return i.SystemID
	}
	return ""
}

// LocalSystemID is that of our data directory, "" if there is none.
func (v *View) LocalSystemID() string {
	if c := v.Local.Obs.Control; c != nil {
		return c.SystemID
	}
	return ""
}

// HasData reports whether the data directory may be started.
func (v *View) HasData() bool { return v.Local.Known && v.Local.Obs.DataDir == postgres.DataDirReady }

// ShutDownCleanly reports whether pg_control shows a clean shutdown, of a primary or a standby.
func (v *View) ShutDownCleanly() bool {
	c := v.Local.Obs.Control
	return c != nil && (c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery)
}

// NeedsData reports whether the data directory has to be filled first.
func (v *View) NeedsData() bool {
	return v.Local.Known && (v.Local.Obs.DataDir == postgres.DataDirEmpty || v.Local.Obs.DataDir == postgres.DataDirUnfinished)
}

// writesPrimary reports whether the leader's member key describes a running primary.
func RunsAsPrimary(m *dcs.Member) bool {
	return m != nil && (m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RolePromoted || m.Data.Role == "master") &&
		(m.Data.State == dcs.StateRunning || m.Data.State == dcs.StateRestarting || m.Data.State == dcs.StateStarting || m.Data.State == dcs.StateStopping)
}

// LeaderMember is the member key of the leader; nil if it has none.
func (v *View) LeaderMember() *dcs.Member {
	if v.Store.Cluster.Leader == nil {
		return nil
	}
	return FindMember(&v.Store.Cluster, v.Store.Cluster.Leader.Name)
}

func (v *View) UpstreamOf(m *dcs.Member) *postgres.Upstream {
	if m == nil || m.Name == v.Self.Name {
		return nil
	}
	c, err := postgres.ParseConninfo(m.Data.ConnURL)
	if err != nil || c["host"] == "" {
		return nil
	}
	port, err := strconv.Atoi(cmp.Or(c["port"], "5432"))
	if err != nil {
		return nil
	}
	u := &postgres.Upstream{Name: m.Name, Host: c["host"], Port: port}
	if v.Settings.Postgres.UseSlots {
		u.Slot = postgres.SlotName(v.Self.Name)
	}
	return u
}

func JoinNames(names []string) string { return strings.Join(names, ",") }

// TagIsTrue reads a tag as Patroni does.
func TagIsTrue(x any) bool { return tags.True(x) }

// LocalPosition is how far our log reaches, if the server answers.
func LocalPosition(l *LocalView) (postgres.Position, bool) {
	if !l.Known || l.Obs.SQL == nil {
		return postgres.Position{}, false
	}
	return l.Obs.SQL.Position(), true
}

func FindMember(c *dcs.Cluster, name string) *dcs.Member {
	for i := range c.Members {
		if c.Members[i].Name == name {
			return &c.Members[i]
		}
	}
	return nil
}

// LeaderReady reports whether the leader's member key was last read as that of a running primary
// that has made its checkpoint.
func (v *View) LeaderReady() bool {
	m := v.LeaderMember()
	return m != nil && m.Data.State == dcs.StateRunning && (m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RoleStandbyLeader) &&
		(m.Data.CheckpointAfterPromote == nil || *m.Data.CheckpointAfterPromote)
}
