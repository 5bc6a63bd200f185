package ha

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/tags"
	"github.com/tanist-ha/tanist/postgres"
)

// longestTTL is the largest ttl in force during the last such ttl: no lease that another node was granted can outlive it (safety: W).
func (v *View) longestTTL(now time.Time) time.Duration {
	if v.LastTTL > v.Settings.TTL && v.before(now, v.TTLChanged.Add(v.LastTTL)) {
		return v.LastTTL
	}
	return v.Settings.TTL
}

// shortestTTL is the smallest ttl in force during the last longestTTL: another member's promise may be counted with it.
func (v *View) shortestTTL(now time.Time) time.Duration {
	if v.LeastTTL != 0 && v.LeastTTL < v.Settings.TTL && v.before(now, v.TTLChanged.Add(v.longestTTL(now))) {
		return v.LeastTTL
	}
	return v.Settings.TTL
}

// running reports whether a postmaster runs on our data directory.
func (v *View) running() bool { return v.Local.Known && v.Local.Obs.Postmaster != nil }

// mayWrite reports whether the server may be acknowledging commits of ordinary clients; in doubt it says yes.
func (v *View) mayWrite() bool {
	if t := v.Task; t != nil && (t.Task.Kind == postgres.TaskPromote || t.Task.AsPrimary || t.Task.Kind == postgres.TaskOpen) {
		return true
	}
	o := &v.Local.Obs
	if !v.running() || v.closed() || v.finishing() {
		return false
	}
	if v.promotionPending() {
		return true
	}
	if o.SQL != nil {
		return !o.SQL.InRecovery
	}
	return !o.Standby
}

// promotionPending reports whether this server was told to promote: a busy startup process obeys long after the order was given up, so that
// only a stop ends it.
func (v *View) promotionPending() bool {
	p := v.Local.Obs.Postmaster
	return p != nil && (*p == v.Local.PromotionAsked || v.Local.Obs.PromotionAsked)
}

// closed reports whether ordinary clients are kept out: the cluster was made, and not opened yet.
func (v *View) closed() bool { return v.Local.Closed || v.Local.Obs.Closed }

// primary reports whether the server is known to run, not in recovery. Where it lets clients in, but not us, its control file says so.
func (v *View) primary() bool {
	o := &v.Local.Obs
	if o.SQL == nil {
		return v.running() && o.Refused && o.Control != nil && o.Control.State == postgres.ControlInProduction
	}
	return v.running() && !o.SQL.InRecovery
}

// settled reports whether the server was looked at since something happened to it.
func (v *View) settled() bool { return !v.Local.Sent.Before(v.Local.Disturbed) }

// unanswered says why SQL tells nothing of a server that runs.
func (v *View) unanswered() string {
	switch o := &v.Local.Obs; {
	case o.Refused:
		return "the server rejects the agent's connections: " + o.SQLError
	case o.Accepting == postgres.AcceptingStarting:
		return "the server is starting up or shutting down: " + o.SQLError
	default:
		return "the server does not answer: " + o.SQLError
	}
}

// standby reports whether the server is known to run in recovery.
func (v *View) standby() bool {
	return v.running() && v.Local.Obs.SQL != nil && v.Local.Obs.SQL.InRecovery
}

// accepting reports whether ordinary clients are known to be able to write (safety section 12).
func (v *View) accepting() bool {
	if t := v.Task; t != nil && (t.Task.Kind == postgres.TaskPromote || (t.Task.Kind == postgres.TaskStop && (!t.Task.Checkpoint || t.Phase != ""))) {
		return false // a stop that checkpoints first serves clients until it signals
	}
	return v.primary() && !v.closed() && !v.Local.Obs.Held && v.settled() && v.Local.Obs.Accepting == postgres.AcceptingYes
}

// holds reports whether the leader key is ours as far as the store has said, whether or not that may still be believed.
func (v *View) holds() bool { return v.Lease.State == LeaseHeld }

// budget is that of our authority, within what the watchdog leaves of it, and with renewals as the store wants them.
func (v *View) budget() Budget {
	a := v.bounded()
	return NewBudget(a, v.Settings.LoopWait).paced(a, v.Session.Pace)
}

// grace ends the time in which a server that was found writable, at the start of the agent, must get authority or stop.
func (v *View) grace() time.Time {
	return NewBudget(Authority{Sent: v.Self.Started, TTL: v.Settings.TTL}, v.Settings.LoopWait).Rule
}

// other is the leader if it is somebody else's key; nil otherwise.
func (v *View) other() *dcs.Leader {
	l := v.Store.Cluster.Leader
	if l == nil || (v.Session.ID != "" && l.Meta.Session == v.Session.ID) {
		return nil
	}
	return l
}

// vacant reports whether the store showed no leader key when it was last read.
func (v *View) vacant() bool { return v.Store.Known && v.Store.Cluster.Leader == nil }

// systemID is that of the cluster, "" while it is not founded. Garbage in the key is none: the leader writes over it.
func (v *View) systemID() string {
	if i := v.Store.Cluster.Initialize; i != nil && dcs.ValidSystemID(i.SystemID) {
		return i.SystemID
	}
	return ""
}

// localSystemID is that of our data directory, "" if there is none.
func (v *View) localSystemID() string {
	if c := v.Local.Obs.Control; c != nil {
		return c.SystemID
	}
	return ""
}

// hasData reports whether the data directory may be started.
func (v *View) hasData() bool { return v.Local.Known && v.Local.Obs.DataDir == postgres.DataDirReady }

// shutDownCleanly reports whether pg_control shows a clean shutdown, of a primary or a standby.
func (v *View) shutDownCleanly() bool {
	c := v.Local.Obs.Control
	return c != nil && (c.State == postgres.ControlShutDown || c.State == postgres.ControlShutDownInRecovery)
}

// noData reports whether the data directory has to be filled first.
func (v *View) noData() bool {
	return v.Local.Known && (v.Local.Obs.DataDir == postgres.DataDirEmpty || v.Local.Obs.DataDir == postgres.DataDirUnfinished)
}

// writesPrimary reports whether the leader's member key describes a running primary.
func runsAsPrimary(m *dcs.Member) bool {
	return m != nil && (m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RolePromoted || m.Data.Role == "master") &&
		(m.Data.State == dcs.StateRunning || m.Data.State == dcs.StateRestarting || m.Data.State == dcs.StateStarting || m.Data.State == dcs.StateStopping)
}

// leaderMember is the member key of the leader; nil if it has none.
func (v *View) leaderMember() *dcs.Member {
	if v.Store.Cluster.Leader == nil {
		return nil
	}
	return findMember(&v.Store.Cluster, v.Store.Cluster.Leader.Name)
}

func (v *View) upstreamOf(m *dcs.Member) *postgres.Upstream {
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

func joinNames(names []string) string { return strings.Join(names, ",") }

// truthy reads a tag as Patroni does.
func truthy(x any) bool { return tags.True(x) }

// position is how far our log reaches, if the server answers.
func (l *LocalView) position() (postgres.Position, bool) {
	if !l.Known || l.Obs.SQL == nil {
		return postgres.Position{}, false
	}
	return l.Obs.SQL.Position(), true
}

func findMember(c *dcs.Cluster, name string) *dcs.Member {
	for i := range c.Members {
		if c.Members[i].Name == name {
			return &c.Members[i]
		}
	}
	return nil
}

// leaderReady reports whether the leader's member key was last read as that of a running primary that has made its checkpoint.
func (v *View) leaderReady() bool {
	m := v.leaderMember()
	return m != nil && m.Data.State == dcs.StateRunning && (m.Data.Role == dcs.RolePrimary || m.Data.Role == dcs.RoleStandbyLeader) &&
		(m.Data.CheckpointAfterPromote == nil || *m.Data.CheckpointAfterPromote)
}
