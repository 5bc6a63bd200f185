package rules

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/postgres"
)

// Member is our member key as it should be now.
func Member(v *state.View) dcs.MemberData { return MemberAs(v, State(v)) }

// ceilSeconds converts d to seconds, rounding up.
func ceilSeconds(d time.Duration) uint64 { return uint64((d + time.Second - 1) / time.Second) }

// MemberAs is our member key with a state that the server is about to have.
func MemberAs(v *state.View, serverState dcs.State) dcs.MemberData {
	m := dcs.MemberData{
		ConnURL:      v.Self.ConnURL,
		APIURL:       v.Self.APIURL,
		ProxyURL:     v.Self.ProxyURL,
		State:        serverState,
		Role:         Role(v),
		Version:      v.Self.Version,
		Tanist:       v.Self.Release,
		TanistFormat: dcs.MemberFormat,
		Site:         v.Settings.Site,
		Tags:         v.Settings.Tags.All,
		Pause:        v.Settings.Paused,
		TanistTTL:    ceilSeconds(cmp.Or(v.AskedTTL, v.Settings.TTL)),
	}
	if serverState == dcs.StateStopped || serverState == dcs.StateStopping {
		if m.Role == dcs.RolePrimary || m.Role == dcs.RolePromoted {
			m.Role = dcs.RoleDemoted
		}
	}
	m.TanistUnfenced, m.TanistRestart = !v.Self.Fenced, state.SlotRestartStep(v)
	m.TanistUnopened = v.Ailment(postgres.StandbyUnopened) != nil // unlike its position, this stays while it replays
	m.TanistSettings = v.Internal.Deviations
	leaves := orderInterruptsStream(v) && v.OtherLeader() != nil || v.RunsAsStandby() && !v.Shutdown.IsZero()
	if leaves && v.Settings.Sync.On() { // it asks to be released from synchronous duty
		m.Tags = settings.WithParameter(m.Tags, "nosync", any(true))
	}
	if MemberPaused(v) && !IsRoleChangeInProgress(v) {
		m.Tags = settings.WithParameter(m.Tags, PausedTag, any(true))
	}
	if !v.Leads() && v.OtherLeader() == nil { // our last read may still show the key that we released
		m.TanistCause, m.TanistWroteUntil = v.GaveUp, v.GaveUpAt
		m.TanistSwitchover = v.Internal.GaveUpKind == nodeapi.GaveUpSwitchover
	}
	if h := v.Handover; h != nil && h.Released {
		m.TanistHeir = h.Reached
	}
	if m.TanistUpgrade = v.UpgradeProgress(); v.KeepsFormerData() {
		for _, tag := range []string{"nofailover", "noloadbalance", "nosync", "nostream"} {
			m.Tags = settings.WithParameter(m.Tags, tag, any(true))
		}
	}
	addServerStatus(v, &m)
	report.AddToKey(v, &m)
	m.TanistDirID = cmp.Or(v.Local.Obs.DirID, v.Store.Member.TanistDirID) // the disk may hang
	m.ScheduledRestart = marshalScheduledRestart(v.Scheduled)
	for name, change := range v.Local.Obs.PendingRestart {
		if m.PendingRestartReason == nil {
			m.PendingRestart, m.PendingRestartReason = true, map[string]dcs.PendingChange{}
		}
		m.PendingRestartReason[name] = dcs.PendingChange{OldValue: change[0], NewValue: change[1]}
	}
	return m
}

// addServerStatus adds the server's WAL positions to a member key.
func addServerStatus(v *state.View, m *dcs.MemberData) {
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
		m.TanistPaused = s.ReplayPaused
		return
	}
	if needsPromotionCheckpoint(v) {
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

// leaderStatus is what the leader writes to /status with each renewal.
func leaderStatus(now time.Time, v *state.View) *dcs.Status {
	s, retained := v.Local.Obs.SQL, retainSlots(now, v)
	switch {
	case s == nil:
		return nil
	case s.InRecovery && v.IsStandbyLeader():
		return &dcs.Status{
			Optime:      uint64(s.Position().LSN),
			Slots:       slotPositions(v, false, retained),
			RetainSlots: retained,
			CurrentSite: v.Settings.Site,
		}
	case abandonsPublishedWAL(now, v):
		st := v.Store.Cluster.Status
		st.Optime, st.Leader, st.Timeline, st.Switches = uint64(s.Position().LSN), "", 0, nil
		return &st
	case s.InRecovery:
		return nil
	}
	return &dcs.Status{
		Optime:      uint64(s.Flush),
		Slots:       slotPositions(v, v.Mixed, retained),
		RetainSlots: retained,
		CurrentSite: v.Settings.Site,
		Leader:      v.Self.Name,
		Timeline:    uint32(s.Timeline),
		Switches:    unpublishedSwitches(v, state.HistoryOf(&v.Local.Obs, s.Timeline)),
	}
}

// maxStatusSwitches keeps /status small. Each further line would take one more leader in a row
// that did not write /history.
const maxStatusSwitches = 4

// unpublishedSwitches are the last of the switches that led to our timeline, unless /history ends
// with them. Without them, our position does not tell how far a member on an older timeline lags.
func unpublishedSwitches(v *state.View, switches postgres.History) (lines dcs.History) {
	for _, s := range switches[max(len(switches)-maxStatusSwitches, 0):] {
		lines = append(lines, dcs.HistoryLine{Timeline: uint32(s.Parent), LSN: uint64(s.LSN)})
	}
	h := v.Store.Cluster.History
	if n, m := len(h), len(lines); n > 0 && m > 0 &&
		h[n-1].Timeline == lines[m-1].Timeline && h[n-1].LSN == lines[m-1].LSN {
		return nil
	}
	return lines
}

// abandonsPublishedWAL reports whether an operator has this standby promoted although /status is
// too far ahead of it. If that position stayed, and the new leader were lost before it published
// its own, every member would seem to lag, and nobody would be elected.
func abandonsPublishedWAL(now time.Time, v *state.View) bool {
	s := v.Local.Obs.SQL
	return v.IsStandby() && !s.LowerBound && isRequestedCandidate(now, v) && v.Store.Cluster.Failover.Leader == "" &&
		int64(v.Store.Cluster.Status.Optime)-int64(s.Position().LSN) > v.Settings.MaximumLagOnFailover
}

// needsPromotionCheckpoint reports whether pg_control still shows the timeline from before our
// promotion, which would mislead pg_rewind.
func needsPromotionCheckpoint(v *state.View) bool {
	c, s := v.Local.Obs.Control, v.Local.Obs.SQL
	return c != nil && s != nil && !s.InRecovery && s.Timeline != 0 && c.Timeline < s.Timeline
}
