package rules

import (
	"cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Release gives up the leader key, with the last status and a member key that says that nothing can
// be written here.
func Release(v *state.View, serverState dcs.State) state.ReleaseKey {
	r := dcs.Release{Leader: v.Lease.Leader, Member: MemberAs(v, serverState), Sync: syncKeyToRestore(v)}
	if r.Member.Role == dcs.RolePrimary || r.Member.Role == dcs.RolePromoted {
		r.Member.Role = dcs.RoleDemoted
	}
	if h := v.Handover; h != nil && h.End != 0 {
		r.Member.TanistHeir = h.Reached
		var history postgres.History
		if h.Internal.Lineage != nil {
			history = h.Internal.Lineage.History
		}
		// The hand-over has no timeline if the server no longer answered when it began.
		timeline := cmp.Or(h.Timeline, v.Internal.Data.Had.Timeline)
		r.Status = lastStatus(v, postgres.Position{Timeline: timeline, LSN: h.End - h.Internal.Padding}, history)
	} else if end := unpublishedEnd(v); end.LSN != 0 {
		r.Status = lastStatus(v, end, state.HistoryOf(&v.Local.Obs, end.Timeline))
	} else if !mayHaveUsedKey(v) {
		r.Status = v.RenewedProof()
	}
	return state.ReleaseKey{Request: r}
}

// lastStatus is /status for a server whose WAL ends there. The slots stay as we last wrote them,
// which may be newer than our last read. Padding is left out of the position: it holds no data, and
// must not count as lag (safety 7.4).
func lastStatus(v *state.View, end postgres.Position, history postgres.History) *dcs.Status {
	if c := v.Local.Obs.Control; c != nil && c.State == postgres.ControlShutDown && c.Checkpoint != 0 {
		end = postgres.Position{Timeline: c.Timeline, LSN: c.Checkpoint - c.Padding}
	}
	return &dcs.Status{
		Optime: uint64(end.LSN), Leader: v.Self.Name, Timeline: uint32(end.Timeline),
		Switches: unpublishedSwitches(v, history), CurrentSite: v.Settings.Site,
	}
}

// unpublishedEnd is how far the WAL of our stopped primary is known to reach, if /status shows
// less. Candidates that lack it would otherwise neither wait for us nor report the loss (safety
// 7.4). The stored end itself may lie within a record, which no server would report again.
func unpublishedEnd(v *state.View) (end postgres.Position) {
	o, data, published := &v.Local.Obs, &v.Internal.Data, &v.Store.Cluster.Status
	if v.IsRunning() || o.Standby || o.Control == nil || data.Replaced != "" || v.Lease.Late ||
		v.SystemID() != v.LocalSystemID() || uint32(o.Stored.Timeline) < published.Timeline {
		return end
	}
	// The standbys would take /status for proof that the new version has run (safety 22.5).
	if awaitsFirstStart(v) && !hasRunSinceUpgrade(v) {
		return end
	}
	known := []postgres.Position{data.Had, {Timeline: o.Control.Timeline, LSN: o.Control.Checkpoint}}
	// A crash under load leaves WAL that was never sent, by which each standby would lag too far.
	if l := v.LastResult(postgres.TaskStop); l != nil && l.Outcome.Crash != nil && l.Why != state.WhyCrash {
		known = append(known, l.Outcome.Crash.End)
	}
	for _, p := range known {
		isStored := p.Timeline == o.Stored.Timeline && p.LSN <= o.Stored.LSN
		if isStored && p.LSN > max(end.LSN, postgres.LSN(published.Optime)) {
			end = p
		}
	}
	return end
}
