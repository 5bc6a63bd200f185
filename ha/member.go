package ha

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// member is our member key as it should be now.
func (v *View) member() dcs.MemberData { return v.memberAs(v.state()) }

// seconds rounds up.
func seconds(d time.Duration) uint64 { return uint64((d + time.Second - 1) / time.Second) }

// memberAs is our member key with a state that is about to be true.
func (v *View) memberAs(state dcs.State) dcs.MemberData {
	m := dcs.MemberData{
		ConnURL: v.Self.ConnURL, APIURL: v.Self.APIURL, ProxyURL: v.Self.ProxyURL,
		State: state, Role: v.role(), Version: v.Self.Version, Tanist: v.Self.Release, TanistFormat: dcs.MemberFormat,
		Tags: v.Settings.Tags.All, Pause: v.Settings.Paused, TanistTTL: seconds(cmp.Or(v.AskedTTL, v.Settings.TTL)),
	}
	if state == dcs.StateStopped || state == dcs.StateStopping {
		if m.Role == dcs.RolePrimary || m.Role == dcs.RolePromoted {
			m.Role = dcs.RoleDemoted
		}
	}
	m.TanistWatchdog, m.TanistUnfenced = v.watchdogWord(), !v.Self.Fenced
	leaves := v.Order != nil && v.other() != nil || v.standby() && !v.Shutdown.IsZero()
	if leaves && v.Settings.Sync.On() { // it asks to be released from synchronous duty
		m.Tags = with(m.Tags, "nosync", any(true))
	}
	if v.memberPaused() && !v.changing() {
		m.Tags = with(m.Tags, PausedTag, any(true))
	}
	m.TanistCopy, m.TanistUnarchived = v.copying(), v.unarchived()
	if !v.leads() && v.other() == nil { // what we read last may still show the key that we gave up
		m.TanistCause = v.GaveUp
	}
	if h := v.Handover; h != nil && h.Released {
		m.TanistHeir = h.Reached
	}
	v.memberPositions(&m)
	m.ScheduledRestart = v.Scheduled.published()
	for name, change := range v.Local.Obs.PendingRestart {
		if m.PendingRestartReason == nil {
			m.PendingRestart, m.PendingRestartReason = true, map[string]dcs.PendingChange{}
		}
		m.PendingRestartReason[name] = dcs.PendingChange{OldValue: change[0], NewValue: change[1]}
	}
	return m
}

func (v *View) memberPositions(m *dcs.MemberData) {
	m.TanistLockedOut, m.TanistLeftOut = v.Local.Obs.LockedOut, leftOut(v.Local.Obs.LeftOut)
	m.TanistSlots = strings.Join(v.slotWarnings(), "\n")
	m.TanistAils, m.TanistKept = v.ailing(), v.slotsKeep()
	s := v.Local.Obs.SQL
	if s == nil {
		m.TanistTimeline = v.unreservedTimeline()
		return
	}
	p := s.Position()
	m.XLogLocation, m.Timeline = uint64(p.LSN), uint32(p.Timeline)
	if s.InRecovery {
		m.ReceiveLSN, m.ReplayLSN = uint64(s.Received), uint64(s.Replayed)
		m.ReplicationState = s.Replication()
		m.TanistOutdated, m.TanistPaused = v.Local.Outdated, s.ReplayPaused
		return
	}
	m.TanistEarly = leftOut(v.earlyCommits())
	m.TanistStandbys = leftOut(v.standbyNotices())
	if v.checkpointDue() {
		no := false
		m.CheckpointAfterPromote = &no
	}
}

// unreservedTimeline is the timeline in pg_control if no leader has reserved it, as after a promotion by hand; otherwise 0. The next
// leader must not take that number: nothing could tell the two branches apart.
func (v *View) unreservedTimeline() uint64 {
	c := v.Local.Obs.Control
	if c == nil {
		return 0
	}
	// Until the first checkpoint after a promotion, only the minimum recovery point is on the new timeline.
	if t := max(c.Timeline, c.MinRecoveryTimeline); uint32(t) > max(v.Store.Cluster.Reserved.Timeline, 1) {
		return uint64(t)
	}
	return 0
}

// copying is what others read of the copy that fills our data directory: how far it is, and what has failed.
func (v *View) copying() string {
	const most = 300 // letters
	text := ""
	switch t, l := v.Task, v.last(postgres.TaskClone); {
	case t != nil && (t.Task.Kind == postgres.TaskClone || t.Task.Kind == postgres.TaskBootstrap):
		text = t.Text
	case t == nil && v.noData() && l != nil && l.Fault != nil:
		text = "failed: " + l.Fault.Text
	}
	if letters := []rune(text); len(letters) > most {
		text = string(letters[:most]) + "… (explain has the rest)"
	}
	return text
}

// leftOut is what others read of settings that our server does not take. Each member hears of each change of a key, so a long list is cut.
func leftOut(sentences []string) string {
	const most = 3
	if more := len(sentences) - most; more > 0 {
		return strings.Join(sentences[:most], "; ") + fmt.Sprintf("; and %d more (explain has them)", more)
	}
	return strings.Join(sentences, "; ")
}

// justDone reports whether a task of this kind has succeeded, and the last observation is still from before.
func (v *View) justDone(kind postgres.TaskKind) bool {
	return v.observedBeforeTask() && v.LastTask.Task.Kind == kind && v.LastTask.Fault == nil
}

// role is the role that we publish.
func (v *View) role() dcs.Role {
	switch {
	case !v.Local.Known || v.noData():
		return dcs.RoleUninitialized
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskPromote, v.standby() && v.justDone(postgres.TaskPromote):
		return dcs.RolePromoted
	case v.holds() && !v.running() && v.startsAsPrimary():
		return dcs.RolePrimary // before the server can write (safety 3.1)
	case v.holds() && v.restarting() && v.Local.WasPrimary:
		return dcs.RolePrimary // nobody else needs to lead for so long
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop && v.Task.Phase != "":
		if v.Local.WasPrimary {
			return dcs.RoleDemoted
		}
	case v.primary() && !v.closed():
		return dcs.RolePrimary
	case v.running() && v.Local.Obs.SQL == nil && v.mayWrite():
		return dcs.RolePrimary
	case !v.running() && v.Local.WasPrimary:
		if v.holds() && !v.Local.Crashed.IsZero() {
			return dcs.RolePrimary
		}
		return dcs.RoleDemoted
	}
	if v.leadsStandbys() && v.standby() {
		return dcs.RoleStandbyLeader
	}
	return dcs.RoleReplica
}

// restarting reports whether the server is down, or about to be, because somebody has asked for a restart.
func (v *View) restarting() bool {
	t := v.Task
	return v.doing(OrderRestart) && v.Shutdown.IsZero() && (!v.running() || t != nil && (t.Task.Kind == postgres.TaskStart || t.Task.Kind == postgres.TaskStop && t.Phase != ""))
}

// state is the state of the server that we publish.
func (v *View) state() dcs.State {
	if v.restarting() {
		return dcs.StateRestarting
	}
	if t := v.Task; t != nil {
		switch t.Task.Kind {
		case postgres.TaskBootstrap:
			return dcs.StateInitializing
		case postgres.TaskClone, postgres.TaskRewind, postgres.TaskWipe:
			return dcs.StateCreating
		case postgres.TaskStart, postgres.TaskRecover:
			return dcs.StateStarting
		case postgres.TaskStop:
			switch t.Phase {
			case postgres.PhaseShutDown:
				return dcs.StateStopped
			case "": // it makes its checkpoint, and its clients go on writing: others have to know
			default:
				return dcs.StateStopping
			}
		}
	}
	switch {
	case v.running() && v.Local.Obs.Accepting == postgres.AcceptingStarting, !v.running() && v.justDone(postgres.TaskStart):
		return dcs.StateStarting
	case v.running():
		return dcs.StateRunning
	case !v.Shutdown.IsZero():
		return dcs.StateStopped
	case v.Local.StartFailures > 0:
		return dcs.StateStartFailed
	case !v.Local.Crashed.IsZero() && v.Local.Halted.IsZero():
		return dcs.StateCrashed
	}
	return dcs.StateStopped
}

// status is what the leader says of itself with each renewal.
func (v *View) status(now time.Time) *dcs.Status {
	s, retained := v.Local.Obs.SQL, v.retainSlots(now)
	switch {
	case s == nil:
		return nil
	case s.InRecovery && v.leadsStandbys():
		return &dcs.Status{Optime: uint64(s.Position().LSN), Slots: v.slotPositions(false, retained), RetainSlots: retained}
	case s.InRecovery:
		return nil
	}
	return &dcs.Status{Optime: uint64(s.Flush), Slots: v.slotPositions(v.Mixed, retained), RetainSlots: retained}
}

// release gives up the leader key, with the last status and a member key that says that nothing can be written here.
func (v *View) release(state dcs.State) ReleaseKey {
	r := dcs.Release{Leader: v.Lease.Leader, Member: v.memberAs(state), Sync: v.syncBefore()}
	if r.Member.Role == dcs.RolePrimary || r.Member.Role == dcs.RolePromoted {
		r.Member.Role = dcs.RoleDemoted
	}
	if h := v.Handover; h != nil && h.End != 0 {
		r.Member.TanistHeir = h.Reached
		st := dcs.Status{Optime: uint64(h.End)} // the slots stay as we wrote them last, which may be after our last read
		if c := v.Local.Obs.Control; c != nil && c.State == postgres.ControlShutDown && c.Checkpoint != 0 {
			st.Optime = uint64(c.Checkpoint)
		}
		r.Status = &st
	}
	return ReleaseKey{r}
}

// checkpointDue reports whether pg_control still shows the timeline from before our promotion, which would mislead pg_rewind.
func (v *View) checkpointDue() bool {
	c, s := v.Local.Obs.Control, v.Local.Obs.SQL
	return c != nil && s != nil && !s.InRecovery && s.Timeline != 0 && c.Timeline < s.Timeline
}
