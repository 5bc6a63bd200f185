package rules

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// With an embedded DCS, a standby that was shut down before its primary waits for that primary.
// One that was shut down after the primary was lost has missed nothing by that (safety 3.11).

// mayHaveMissedWAL reports whether a primary may have accepted writes while this member was shut
// down. A primary that was lost may have come back, and there may have been a later one.
func mayHaveMissedWAL(v *state.View) bool {
	m := &v.Internal.MissedWAL
	self, _ := state.LocalPosition(&v.Local)
	hasMovedOn := lagBehindLastLeader(v) > 0 || self.Timeline < state.NewestTimeline(&v.Store.Cluster)
	return m.IsPossible && (!m.WasPrimaryLost || hasMovedOn)
}

// checksPrimaryAtShutdown reports whether the next agent needs to know if the primary was alive.
func checksPrimaryAtShutdown(v *state.View) bool {
	return v.Self.EmbeddedStore && v.IsStandby() && !v.Leads() && !v.Settings.StandbyCluster &&
		v.SyncKey().Leader == "" && !mayHaveMissedWAL(v)
}

// lastPrimary is the member key of the present or last leader. It is nil if that is unknown.
func lastPrimary(v *state.View) *dcs.Member {
	if m := cmp.Or(v.LeaderMember(), v.Vacancy.Last); m != nil && m.Name != v.Self.Name && m.Data.APIURL != "" {
		return m
	}
	return nil
}

// isPrimarysAgentSilent reports whether the primary's agent has failed to answer since this agent
// began to shut down, or there is no primary to ask.
func isPrimarysAgentSilent(v *state.View) bool {
	m := lastPrimary(v)
	if m == nil {
		return v.OtherLeader() == nil
	}
	return hasAnswer(v, m.Name, v.Shutdown) && !v.Peers[m.Name].Answer.Reachable
}

// isPrimaryLost reports whether neither the primary's agent nor its server is heard from. A stream
// alone proves nothing, as it outlasts a lost host by up to wal_receiver_timeout.
func isPrimaryLost(v *state.View) bool {
	if !checksPrimaryAtShutdown(v) || !isPrimarysAgentSilent(v) || v.Local.Sent.Before(v.Shutdown) {
		return false
	}
	receiver := v.Local.Obs.SQL.Receiver
	return receiver == nil || receiver.Silent
}

// streamSilenceTimeout is how long the stream of a lost primary takes to be shown as silent.
const streamSilenceTimeout = 2500 * time.Millisecond
