package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// memberRules leave the server of one paused member to its operator, while the rest of the cluster
// works as usual. The member is tagged nofailover, noloadbalance and nosync. Of the sections order,
// empty, vacant and follow, only the rules for maintenance mode apply to it.
var memberRules = []Rule{
	{"member.down", memberDown},
	{"member.vacant", memberVacant},
}

// PausedTag is the tag that a member of [Settings].PausedMembers publishes, with the value true,
// while its agent does no work on the server.
const PausedTag = "tanist_maintenance"

func memberPausedNow(_ time.Time, v *state.View) (bool, string) {
	return MemberPaused(v), "this member is not paused"
}

// memberDown leaves a stopped server stopped, and an empty data directory empty.
func memberDown(_ time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	return wait("this member is paused, and its server stays down (hint: tanistctl resume %s --member %s)", v.Self.Scope, v.Self.Name)
}

// memberVacant keeps a paused member out of the election, also if no other member could lead.
func memberVacant(_ time.Time, v *state.View) Verdict {
	if !v.IsVacant() {
		return pass("there is a leader key")
	}
	return wait("nobody leads, and this member is paused (to let it lead: tanistctl resume %s --member %s)", v.Self.Scope, v.Self.Name)
}

// MemberPaused reports whether the pause of this member is in force. It is not while the member may
// lead or take writes, so the rules that keep one primary always apply. An operator's order is
// carried out as at any other time.
func MemberPaused(v *state.View) bool {
	return slices.Contains(v.Settings.PausedMembers, v.Self.Name) && v.Order == nil && !v.Leads() && v.Lease.State != state.LeaseDoubt && !v.MayWrite()
}

// Member is our member key as it should be now.
func Member(v *state.View) dcs.MemberData { return MemberAs(v, State(v)) }

// seconds rounds up.
func seconds(d time.Duration) uint64 { return uint64((d + time.Second - 1) / time.Second) }

// MemberAs is our member key with a state that is about to be true.
func MemberAs(v *state.View, serverState dcs.State) dcs.MemberData {
	m := dcs.MemberData{
		ConnURL: v.Self.ConnURL, APIURL: v.Self.APIURL, ProxyURL: v.Self.ProxyURL,
		State: serverState, Role: Role(v), Version: v.Self.Version, Tanist: v.Self.Release, TanistFormat: dcs.MemberFormat,
		Tags: v.Settings.Tags.All, Pause: v.Settings.Paused, TanistTTL: seconds(cmp.Or(v.AskedTTL, v.Settings.TTL)),
	}
	if serverState == dcs.StateStopped || serverState == dcs.StateStopping {
		if m.Role == dcs.RolePrimary || m.Role == dcs.RolePromoted {
			m.Role = dcs.RoleDemoted
		}
	}
	m.TanistWatchdog, m.TanistUnfenced = watchdogWord(v), !v.Self.Fenced
	leaves := v.Order != nil && v.OtherLeader() != nil || v.IsStandby() && !v.Shutdown.IsZero()
	if leaves && v.Settings.Sync.On() { // it asks to be released from synchronous duty
		m.Tags = settings.WithParameter(m.Tags, "nosync", any(true))
	}
	if MemberPaused(v) && !Changing(v) {
		m.Tags = settings.WithParameter(m.Tags, PausedTag, any(true))
	}
	m.TanistCopy, m.TanistUnarchived = copying(v), unarchived(v)
	if !v.Leads() && v.OtherLeader() == nil { // what we read last may still show the key that we gave up
		m.TanistCause = v.GaveUp
	}
	if h := v.Handover; h != nil && h.Released {
		m.TanistHeir = h.Reached
	}
	memberPositions(v, &m)
	m.ScheduledRestart = published(v.Scheduled)
	for name, change := range v.Local.Obs.PendingRestart {
		if m.PendingRestartReason == nil {
			m.PendingRestart, m.PendingRestartReason = true, map[string]dcs.PendingChange{}
		}
		m.PendingRestartReason[name] = dcs.PendingChange{OldValue: change[0], NewValue: change[1]}
	}
	return m
}

func memberPositions(v *state.View, m *dcs.MemberData) {
	m.TanistLockedOut, m.TanistLeftOut = v.Local.Obs.LockedOut, LeftOut(v.Local.Obs.LeftOut)
	m.TanistSlots = strings.Join(slotWarnings(v), "\n")
	m.TanistAils, m.TanistKept = ailing(v), slotsKeep(v)
	s := v.Local.Obs.SQL
	if s == nil {
		m.TanistTimeline = unreservedTimeline(v)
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
	m.TanistEarly = LeftOut(EarlyCommitters(v))
	m.TanistStandbys = LeftOut(StandbyNotices(v))
	if checkpointDue(v) {
		no := false
		m.CheckpointAfterPromote = &no
	}
}

// unreservedTimeline is the timeline in pg_control if no leader has reserved it, as after a
// promotion by hand; otherwise 0. The next leader must not take that number: nothing could tell the
// two branches apart.
func unreservedTimeline(v *state.View) uint64 {
	c := v.Local.Obs.Control
	if c == nil {
		return 0
	}
	// Until the first checkpoint after a promotion, only the minimum recovery point is on the new
	// timeline.
	if t := max(c.Timeline, c.MinRecoveryTimeline); uint32(t) > max(v.Store.Cluster.Reserved.Timeline, 1) {
		return uint64(t)
	}
	return 0
}

// copying is what others read of the copy that fills our data directory: how far it is, and what
// has failed.
func copying(v *state.View) string {
	const most = 300 // letters
	text := ""
	switch t, l := v.Task, v.LastResult(postgres.TaskClone); {
	case t != nil && (t.Task.Kind == postgres.TaskClone || t.Task.Kind == postgres.TaskBootstrap):
		text = t.Text
	case t == nil && v.NeedsData() && l != nil && l.Fault != nil:
		text = "failed: " + l.Fault.Text
	}
	if letters := []rune(text); len(letters) > most {
		text = string(letters[:most]) + "… (explain has the rest)"
	}
	return text
}

// LeftOut is what others read of settings that our server does not take. Each member hears of each
// change of a key, so a long list is cut.
func LeftOut(sentences []string) string {
	const most = 3
	if more := len(sentences) - most; more > 0 {
		return strings.Join(sentences[:most], "; ") + fmt.Sprintf("; and %d more (explain has them)", more)
	}
	return strings.Join(sentences, "; ")
}

// justDone reports whether a task of this kind has succeeded, and the last observation is still
// from before.
func justDone(v *state.View, kind postgres.TaskKind) bool {
	return observedBeforeTask(v) && v.LastTask.Task.Kind == kind && v.LastTask.Fault == nil
}

// Role is the role that we publish.
func Role(v *state.View) dcs.Role {
	switch {
	case !v.Local.Known || v.NeedsData():
		return dcs.RoleUninitialized
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskPromote, v.IsStandby() && justDone(v, postgres.TaskPromote):
		return dcs.RolePromoted
	case v.HoldsKey() && !v.IsRunning() && v.StartsAsPrimary():
		return dcs.RolePrimary // before the server can write (safety 3.1)
	case v.HoldsKey() && restarting(v) && v.Local.WasPrimary:
		return dcs.RolePrimary // nobody else needs to lead for so long
	case v.Task != nil && v.Task.Task.Kind == postgres.TaskStop && v.Task.Phase != "":
		if v.Local.WasPrimary {
			return dcs.RoleDemoted
		}
	case v.IsPrimary() && !v.IsClosedToClients():
		return dcs.RolePrimary
	case v.IsRunning() && v.Local.Obs.SQL == nil && v.MayWrite():
		return dcs.RolePrimary
	case !v.IsRunning() && v.Local.WasPrimary:
		if v.HoldsKey() && !v.Local.Crashed.IsZero() {
			return dcs.RolePrimary
		}
		return dcs.RoleDemoted
	}
	if v.IsStandbyLeader() && v.IsStandby() {
		return dcs.RoleStandbyLeader
	}
	return dcs.RoleReplica
}

// restarting reports whether the server is down, or about to be, because somebody has asked for a
// restart.
func restarting(v *state.View) bool {
	t := v.Task
	return doing(v, state.OrderRestart) && v.Shutdown.IsZero() && (!v.IsRunning() || t != nil && (t.Task.Kind == postgres.TaskStart || t.Task.Kind == postgres.TaskStop && t.Phase != ""))
}

// State is the state of the server that we publish.
func State(v *state.View) dcs.State {
	if restarting(v) {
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
	case v.IsRunning() && v.Local.Obs.Accepting == postgres.AcceptingStarting, !v.IsRunning() && justDone(v, postgres.TaskStart):
		return dcs.StateStarting
	case v.IsRunning():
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
func status(now time.Time, v *state.View) *dcs.Status {
	s, retained := v.Local.Obs.SQL, retainSlots(now, v)
	switch {
	case s == nil:
		return nil
	case s.InRecovery && v.IsStandbyLeader():
		return &dcs.Status{Optime: uint64(s.Position().LSN), Slots: slotPositions(v, false, retained), RetainSlots: retained}
	case s.InRecovery:
		return nil
	}
	return &dcs.Status{Optime: uint64(s.Flush), Slots: slotPositions(v, v.Mixed, retained), RetainSlots: retained}
}

// Release gives up the leader key, with the last status and a member key that says that nothing can
// be written here.
func Release(v *state.View, serverState dcs.State) state.ReleaseKey {
	r := dcs.Release{Leader: v.Lease.Leader, Member: MemberAs(v, serverState), Sync: syncBefore(v)}
	if r.Member.Role == dcs.RolePrimary || r.Member.Role == dcs.RolePromoted {
		r.Member.Role = dcs.RoleDemoted
	}
	if h := v.Handover; h != nil && h.End != 0 {
		r.Member.TanistHeir = h.Reached
		// the slots stay as we wrote them last, which may be after our last read
		st := dcs.Status{Optime: uint64(h.End)}
		if c := v.Local.Obs.Control; c != nil && c.State == postgres.ControlShutDown && c.Checkpoint != 0 {
			st.Optime = uint64(c.Checkpoint)
		}
		r.Status = &st
	}
	return state.ReleaseKey{Request: r}
}

// checkpointDue reports whether pg_control still shows the timeline from before our promotion,
// which would mislead pg_rewind.
func checkpointDue(v *state.View) bool {
	c, s := v.Local.Obs.Control, v.Local.Obs.SQL
	return c != nil && s != nil && !s.InRecovery && s.Timeline != 0 && c.Timeline < s.Timeline
}
