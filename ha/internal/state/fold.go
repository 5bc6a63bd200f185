package state

import (
	"maps"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// Fold records what happened at now. It begins no action: only rules do.
func Fold(now time.Time, v View, e Event) View {
	v.Apply(now, e)
	return v
}

// Apply is Fold in place.
func (v *View) Apply(now time.Time, e Event) {
	foldCheckpoint(now, v, e)
	if end, ok := e.(completion); ok {
		id, lane, fault := end.completedAction()
		if !isInFlight(v, id, lane, e) {
			return // it belongs to an earlier action
		}
		if lane != LanePeer {
			foldActionEnded(now, v, lane, fault)
		}
	}
	e.fold(now, v)
	if v.Lease.State == LeaseHeld {
		v.Adopted = false
	}
	foldAcceptedLeader(now, v)
	foldUnopened(now, v)
	foldFailedPromotion(v)
	foldGuarded(now, v)
	foldPause(now, v)
	foldData(now, v)
	foldMissedWAL(v)
	foldUpgrade(now, v)
	foldSlotRestart(now, v)
}

func (Tick) fold(time.Time, *View) {}

func (e Configured) fold(now time.Time, v *View) {
	c := &v.Configured
	if e.Fault != nil {
		c.Failed, c.Problem = now, e.Fault.Text
		return
	}
	c.Failed, c.Problem, c.Done, v.Local.Stale = time.Time{}, "", c.Sent, true
	if e.Reloaded {
		c.Reloads++
	}
}

func (e Disturbed) fold(now time.Time, v *View) {
	if e.Postmaster != v.Local.Dead {
		v.Local.Stale, v.Local.Disturbed = true, now
	}
}

func (e ClockJumped) fold(now time.Time, v *View) {
	v.ClockJump = ClockJump{At: now, By: e.By}
	v.Store.Stale, v.Store.Urgent, v.Local.Stale = true, true, true
}

func (ShutdownAsked) fold(now time.Time, v *View) {
	if v.Shutdown.IsZero() {
		v.Shutdown = now
	}
}

func (e Commanded) fold(now time.Time, v *View) {
	v.Commands = append(v.Commands[:len(v.Commands):len(v.Commands)], PendingCommand{e.ID, e.Command, now})
	// Any client can send Await, even continuously, so the time is updated only at intervals.
	if _, ok := e.Command.(Await); ok && now.Sub(v.Local.Awaited) > 2*MaxPublishDelay {
		v.Local.Awaited = now
	}
	if _, ok := e.Command.(Refresh); ok {
		v.Store.Stale, v.Store.Urgent = true, true
	}
	if _, ok := e.Command.(CheckStream); ok {
		v.Local.Prompted = now
	}
}

func (e FindingsChanged) fold(_ time.Time, v *View) { v.Findings = e.Findings }

func (e RoutersChanged) fold(_ time.Time, v *View) { v.Routers = e }

func (e CommandDropped) fold(_ time.Time, v *View) { v.dropCommand(e.ID) }

// foldActionEnded frees a lane, and records whether its action has failed.
func foldActionEnded(now time.Time, v *View, lane Lane, f *Fault) {
	name := v.Lanes[lane].Name
	v.Lanes[lane] = Flight{}
	if _, before := v.Failed[name]; f == nil && !before {
		return
	}
	failed := maps.Clone(v.Failed)
	if failed == nil {
		failed = map[string]time.Time{}
	}
	if delete(failed, name); f != nil {
		failed[name] = now
	}
	if v.Failed = failed; len(failed) == 0 {
		v.Failed = nil
	}
}

// isInFlight reports whether the action id is the one in progress on its lane.
func isInFlight(v *View, id uint64, lane Lane, e Event) bool {
	if lane == LanePeer {
		return v.Peers[e.(PeerAnswered).Answer.Name].Asking == id
	}
	return v.Lanes[lane].ID == id
}

// fold records that an action is in progress.
func (e Begun) fold(now time.Time, v *View) {
	lane := e.Action.lane()
	if lane != LaneNow && lane != LanePeer {
		v.Lanes[lane] = Flight{ID: e.ID, Since: now, Name: e.Action.Name()}
	}
	if a, ok := e.Action.(foldedOnBegin); ok {
		a.foldBegin(now, v, e.ID)
	}
}

// updatePeer changes what is known about one member, in a copy of the map.
func (v *View) updatePeer(name string, change func(*PeerView)) {
	p := v.Peers[name]
	change(&p)
	v.Peers = settings.WithParameter(v.Peers, name, p)
}

func (v *View) dropCommand(id uint64) {
	var keep []PendingCommand
	for _, c := range v.Commands {
		if c.ID != id {
			keep = append(keep, c)
		}
	}
	v.Commands = keep
}

// FoldSettings makes s the settings in force. While a live member does not run tanist, the timeouts
// are those that Patroni uses.
func FoldSettings(now time.Time, v *View, s settings.Settings) {
	s = settings.ForMember(settings.WithDefaults(s), v.Self.Name)
	v.Asked = settings.Timeouts{TTL: s.TTL, LoopWait: s.LoopWait, RetryTimeout: s.RetryTimeout}
	if v.Mixed && s.WithPatroni.TTL != 0 {
		s.TTL, s.LoopWait, s.RetryTimeout = s.WithPatroni.TTL, s.WithPatroni.LoopWait, s.WithPatroni.RetryTimeout
	}
	if s.TTL != v.Settings.TTL && v.Settings.TTL != 0 {
		longest, shortest := max(v.Settings.TTL, v.LongestTTL(now)), min(v.Settings.TTL, v.shortestTTL(now))
		v.LastTTL, v.LeastTTL, v.TTLChanged = longest, shortest, now
	}
	foldClusterRole(now, v, s.StandbyCluster)
	if s.StandbyCluster && v.IsPrimary() { // clients write until the demotion stops the server
		s.Sync.Mode = v.Settings.Sync.Mode
	}
	v.Settings = s
	v.Configured.Version++
	v.Local.Internal.ClonePause = 0 // the method may have been corrected
}

// foldMixed records whether a live member does not run tanist, and adapts the timeouts (safety
// 11.2).
func foldMixed(now time.Time, v *View) {
	mixed := false
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		// A key without a session was written by hand.
		mixed = mixed || (m.Name != v.Self.Name && m.Data.Tanist == "" && m.Meta.Session != "")
	}
	if mixed == v.Mixed {
		return
	}
	v.Mixed = mixed
	s := v.Settings
	s.TTL, s.LoopWait, s.RetryTimeout = v.Asked.TTL, v.Asked.LoopWait, v.Asked.RetryTimeout
	FoldSettings(now, v, s)
}

// fold records a member's response, or the lack of one.
func (e PeerAnswered) fold(now time.Time, v *View) {
	e.Answer = v.withoutStranger(e.Answer)
	before := v.Peers[e.Answer.Name]
	v.updatePeer(e.Answer.Name, func(p *PeerView) {
		p.recordAnswer(now, &e)
		// A response may rest on an older observation because the server has not responded since.
		// The member is polled once more, and then its position counts as a lower bound (safety
		// 3.2).
		seen, old := now.Add(-e.Answer.Age), p.Old
		if p.Old = e.Answer.Reachable && seen.Before(e.Sent); p.Old && !old {
			p.AskedAt = seen
		}
		if !DeniesWriting(&p.Answer, true) || v.Vacancy.Since.IsZero() {
			p.Internal.Denied = time.Time{}
		} else if p.Internal.Denied.Before(v.Vacancy.Since) {
			p.Internal.Denied = p.AskedAt
		}
		switch {
		case e.Answer.Reachable:
			p.SilentSince = time.Time{}
		case p.SilentSince.IsZero():
			p.SilentSince = e.Sent
		}
	})
	v.Newest = max(v.Newest, e.Answer.Position.Timeline)
	if h := v.Handover; h != nil && h.isRelevantAnswer(&e) {
		n := *h
		n.Best = max(n.Best, e.Answer.Position.LSN)
		if h.candidateAdvanced(before, &e.Answer) {
			n.Advanced = now
		}
		if e.Answer.Reachable && e.Answer.Position.LSN >= h.End && mayTakeOver(v, &e.Answer) &&
			(h.Reached == "" || v.Lease.State == LeaseHeld && v.IsBetterSuccessor(e.Answer.Name, h.Reached)) {
			n.Reached, n.ReachedAt = e.Answer.Name, now
		}
		v.Handover = &n
	}
}

// foldClusterRole records that the cluster of this leader is demoted or promoted.
func foldClusterRole(now time.Time, v *View, standby bool) {
	switch {
	case !v.HoldsKey() || standby == v.Settings.StandbyCluster:
	case standby: // a rewind may take the server back to an older timeline
		v.Lease.Spent = max(v.Lease.Timeline, postgres.Timeline(v.Store.Cluster.Reserved.Timeline))
		v.Rejoin.Tries, v.Rejoin.First = 0, time.Time{} // those of an earlier demotion
	default:
		v.Lease.Reserves = maxReserveAttempts
		if !v.IsPrimary() { // this replaces how we became the standby leader, which is never recorded
			v.Succession = Succession{Rule: "leader.promote", Cause: "the standby cluster was promoted", Asked: now}
		}
	}
}
