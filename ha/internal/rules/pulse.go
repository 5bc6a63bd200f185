package rules

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// pulseRules do the node's periodic work: they check the server, read the DCS, renew the leader
// lease, and update the member key and the replication slots. Their actions run in parallel with
// those of later rules.
var pulseRules = []Rule{
	{"pulse.configure", evenPaused, inParallel(state.LaneConfigure, pulseConfigure)},
	{"pulse.observe", evenPaused, inParallel(state.LaneObserve, pulseObserve)},
	{"pulse.sweep", evenPaused, inParallel(state.LanePostgres, reportsFailure(pulseSweep))},
	{"pulse.hung", evenPaused, pulseHung},
	{"pulse.renew", evenPaused, inParallel(state.LaneStore, pulseRenew)},
	{"pulse.failsafe", unlessPaused, inParallel(state.LaneFailsafe, pulseFailsafe)},
	{"pulse.fence", unlessPaused, inParallel(state.LaneFence, pulseFence)},
	{"pulse.session", evenPaused, inParallel(state.LaneStore, pulseSession)},
	{"pulse.load", evenPaused, inParallel(state.LaneStore, pulseLoad)},
	{"pulse.older-config", evenPaused, inParallel(state.LaneStore, reportsFailure(pulseOlderConfig))},
	{"pulse.publish", evenPaused, inParallel(state.LaneStore, pulsePublish)},
	{"pulse.slots", evenPaused, inParallel(state.LaneSlots, pulseSlots)},
	{"pulse.answer", evenPaused, pulseAnswer},
	{"pulse.fetch-wal", evenPaused, inParallel(state.LanePostgres, pulseFetchWAL)},
	{"pulse.promise", evenPaused, pulsePromise},
}

// pulseConfigure applies changed settings to the server, before any other work on it.
func pulseConfigure(now time.Time, v *state.View) Verdict {
	if v.Configured.Done == v.Configured.Version && !v.StandbyRoleChanged() {
		if !v.Leads() && relaysFeedback(v) != v.Configured.Feedback {
			return act("copies of logical slots in the cascade have changed: setting hot_standby_feedback",
				state.Configure{Settings: serverSettings(v)})
		}
		if v.IsStandby() && syncsSlotsItself(v) && !v.Configured.Internal.SyncSlots {
			return act("the server has copies of logical slots: keeping them up to date",
				state.Configure{Settings: serverSettings(v)})
		}
		return configureStandbySlots(v)
	}
	return act("the settings changed", state.Configure{Settings: serverSettings(v)})
}

// pulseObserve observes the server once per loop, and at once when its state may have changed.
func pulseObserve(now time.Time, v *state.View) Verdict {
	switch {
	case v.Local.Stale || !v.Local.Known:
		return act("the state of the server may have changed", state.Observe{})
	case !v.Before(now, v.Local.Sent.Add(v.Settings.LoopWait)):
		return act("the periodic check of the server is due", state.Observe{})
	case v.StartsAsPrimary() && v.Local.Obs.Postmaster == nil &&
		!v.Before(now, v.Local.Sent.Add(5*state.RetryInterval)):
		return act("a server is starting: the fence needs to know its process", state.Observe{})
	case !v.Before(now, streamResumedCheckAt(v)) && v.Local.Sent.Before(streamResumedCheckAt(v)):
		return act("the standby is streaming again: checking whether it replays the WAL that it receives",
			state.Observe{})
	}
	return pass("observed a moment ago")
}

// streamResumedCheckAt is when a standby that streams again is observed once more. A restarted
// primary may have settings that pause the replay.
func streamResumedCheckAt(v *state.View) time.Time {
	if v.Local.Resumed.IsZero() {
		return time.Time{}
	}
	return v.Local.Resumed.Add(time.Second)
}

// pulseSweep kills the leftover processes of a crashed server, because its backends may continue to
// serve their clients. The guard does that too, unless it is frozen or gone at that moment (safety
// 5.4). In maintenance mode the rule acts only while the DCS is unreachable: the leader key may
// then expire, and this node reports that it does not accept writes.
func pulseSweep(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Local.Unswept || v.IsRunning():
		return pass("no server crashed, or its leftover processes are gone")
	case v.IsPaused() && v.Store.Problem == "":
		return pass("in maintenance mode leftover processes are killed before the leader key is released")
	case v.IsPaused():
		return killLeftoversAfterCrash()
	}
	return act("the server has crashed: killing leftover server processes", immediateStop(state.WhyCrash))
}

// hungRequestTimeout is how much longer than usual a request to the store may take before it counts
// as hung. Most take a few milliseconds.
const hungRequestTimeout = 3 * state.RetryInterval

// pulseHung cancels a leader's hanging DCS request when a newer notification about the leader key
// has arrived: the DCS is reachable again, and may have expired our session (safety 1.7). The next
// request finds out.
func pulseHung(now time.Time, v *state.View) Verdict {
	extra := min(cpuAllowance(now, v), time.Second) // the server may be writable without a lease
	switch f := &v.Lanes[state.LaneStore]; {
	case v.Lease.State != state.LeaseHeld || f.ID == 0 || !v.Store.LeaderHint.After(f.Since):
		return pass("no pending request is older than the last notification about the leader key")
	case v.Before(now, f.Since.Add(hungRequestTimeout+state.RenewalTimeout(v.Session.Pace)+extra)):
		return pass("the request was sent a moment ago")
	default:
		return act("the leader key may have changed while a request hangs: cancelling the request",
			state.GiveUpRequest{Request: f.ID, Cause: "a newer notification about the leader key has arrived"})
	}
}

// pulseRenew renews the leader key, early enough to leave time for a second attempt. An overdue
// renewal is repeated at once.
func pulseRenew(now time.Time, v *state.View) Verdict {
	switch {
	case v.Lease.State != state.LeaseHeld:
		return pass("we do not hold the leader key")
	case v.StoreChanged():
		return pass("the DCS that granted the leader key was wiped, restored or replaced")
	case letsKeyExpire(v):
		return pass("the disk hangs: leaving the leader key to others")
	case isAboutToReleaseKey(v):
		return pass("the leader key is about to be released")
	case v.Before(now, nextRenewal(now, v)):
		return pass("renewed this loop")
	}
	return act("renewing the leader key", renewAction(now, v))
}

// isAboutToReleaseKey reports whether only the release of the leader key remains of a hand-over. On
// a store with slow renewals, one renewal after another would delay it.
func isAboutToReleaseKey(v *state.View) bool {
	h := v.Handover
	return h != nil && h.Reached != "" && !h.Released &&
		v.Lease.State == state.LeaseHeld && !awaitsSyncSuccessor(v.Now, v)
}

// pulseFailsafe asks every member of /failsafe to accept this leader for another ttl while the DCS
// is unreachable. It starts when half of the time until the demotion has passed. Failsafe mode
// never overrules the DCS: if the DCS refuses a renewal, the leader demotes at once.
func pulseFailsafe(now time.Time, v *state.View) Verdict {
	members := v.FailsafeMembers()
	// We must be listed for certain: if the store has no /failsafe, a restarted member forgets
	// every promise.
	_, listed := v.Failsafe.Members[v.Self.Name]
	switch {
	case !v.Settings.Failsafe:
		return pass("failsafe_mode is off")
	case !v.Leads() || !v.NeedsPromises() || !v.Before(now, v.Budget().Rule):
		return pass("this node is not the leader")
	case !v.IsKeyUnconfirmed():
		return pass("the DCS is reachable")
	case letsKeyExpire(v):
		return pass("the disk hangs: leaving the leader key to others")
	case !listed:
		return pass("we are not in /failsafe")
	case v.Before(now, nextFailsafeRound(v)):
		return pass("no failsafe request is due yet")
	}
	return act("DCS is not accessible: asking every member of /failsafe",
		state.AskFailsafe{Members: v.WithoutSelf(members), Ask: failsafeRequest(now, v)})
}

// pulseFence gives the guard the new expiry time of our leader lease, and disarms it when the
// server is proven to be down, or in recovery with no promotion requested. A fence that was lost
// while the server may accept writes is armed again at once.
func pulseFence(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced:
		return pass("there is no fence")
	case f.Armed && canDisarmFence(v):
		return act("the server cannot accept writes: disarming the fence",
			state.DisarmFence{Running: v.Local.Obs.Postmaster})
	case !v.Leads() || !v.MayWrite():
		return pass("nothing to extend")
	case v.IsGuarded() && !v.IsLaneFree(state.LaneWatchdog):
		return pass("waiting for the watchdog, whose timeout limits the fence's deadline")
	case v.IsGuarded() && f.Order.Postmaster == nil && v.StartsAsPrimary() && v.Local.Obs.Postmaster == nil:
		return pass("the fence guards the server that is being started; we do not know its process yet")
	}
	o := fenceOrder(now, v)
	switch {
	case !v.Before(now, o.Fast):
		return pass("our leader lease has expired")
	case !v.IsGuarded(), o.Kill.After(f.Order.Kill), fenceFiresEarly(v, o),
		f.Order.Postmaster == nil && o.Postmaster != nil:
		return act("telling the fence when our leader lease expires", state.ArmFence{Order: o})
	}
	return pass("the fence knows when our leader lease expires")
}

// pulseSession keeps the session of the member key alive while this node is not the leader (on the
// leader, renewing the leader key does that).
func pulseSession(now time.Time, v *state.View) Verdict {
	s := &v.Session
	switch {
	case v.Lease.State == state.LeaseHeld && !v.StoreChanged():
		return pass("renewing the leader key also renews the session")
	case v.StoreHasOtherCluster() && v.StoreChanged():
		return pass("the DCS holds another cluster")
	case !v.Local.Known || !v.NameChecked() || memberWithOurSlotName(v) != nil:
		return pass("our member key is not published yet")
	case s.ID != "" && s.Failed.IsZero() &&
		v.Before(now, s.Sent.Add(sessionPeriod(v))) && v.AskedTTL == sessionTTL(now, v):
		return pass("the session was renewed this loop")
	}
	return act("renewing the session", keepSession(now, v))
}

// lazyReadLoops is how many loops a read may wait after a change that affects no decision.
// positionReadLoops is the same for a change that is most likely a member's new position. If every
// member read every such change, the load on the store would grow with the square of their number.
// A candidate in an election always reads them again.
const (
	lazyReadLoops     = 3
	positionReadLoops = 30
)

// pulseLoad reads the DCS when something in it has changed. The read is not delayed if a decision
// depends on the change.
func pulseLoad(now time.Time, v *state.View) Verdict {
	s, drift := &v.Store, time.Duration(positionReadLoops)
	if v.CountsOnStandbys() {
		drift = 1 // a position may hide that a synchronous standby asks to be released
	}
	switch {
	case s.Known && slotsFollowMemberKeys(v) && !v.Before(now, s.Sent.Add(lazyReadLoops*v.Settings.LoopWait)):
		// The store may send no hint when a position changes.
		return act("replication slots follow the positions in member keys", state.LoadCluster{})
	case s.Known && cascadesWithPatroni(v) && !v.Before(now, s.Sent.Add(lazyReadLoops*v.Settings.LoopWait)):
		return act("a Patroni member in our cascade does not announce its changes", state.LoadCluster{})
	case (v.HasLostPause() || v.StoreChanged()) && !v.IsVacant() &&
		!v.Before(now, s.Sent.Add(v.Settings.LoopWait)):
		return act("checking whether the leader key of the restored DCS is being renewed", state.LoadCluster{})
	case s.Known && !s.Stale && !s.Drifted:
		return pass("nothing has changed")
	case s.Known && !s.Urgent && v.Before(now, s.Sent.Add(min(lazyReadLoops, drift)*v.Settings.LoopWait)):
		return pass("no change in the DCS is urgent")
	case s.Known && !s.Stale && v.Before(now, s.Sent.Add(drift*v.Settings.LoopWait)):
		return pass("only members' positions have changed")
	}
	return act("the DCS has changed", state.LoadCluster{})
}

// pulseOlderConfig writes our dynamic configuration back if a restored DCS has one from before the
// cluster was promoted or demoted (safety 2.9). The leader does that, or any member while there is
// no leader. If another member is the leader for twice W and keeps the older configuration, this
// node applies it too.
func pulseOlderConfig(now time.Time, v *state.View) Verdict {
	o := v.Internal.OlderConfig
	const why = "the DCS was restored: its /config is from before the cluster was promoted or demoted"
	switch {
	case o.Settings == nil || v.Store.Urgent:
		return pass("/config is not known to be older than ours")
	case v.OtherLeader() == nil:
		return act(why+"; writing ours back", state.WriteConfig{Prev: o.Version, Raw: v.ConfigRaw})
	case v.Before(now, o.End(now, v)):
		return pass(why + ", and is not in effect on this member")
	}
	return act(why+", and the leader is using it", state.LoadCluster{})
}

// pulsePublish writes our member key. A change that affects the decisions of other members is
// written at once, and WAL positions are written once per loop.
func pulsePublish(now time.Time, v *state.View) Verdict {
	s := &v.Store
	if v.Session.ID == "" || !v.Local.Known || isAboutToReleaseKey(v) { // the release writes the member key, too
		return pass("a task is running, or the server does not accept connections")
	}
	m := Member(v)
	if !s.MemberAt.IsZero() && sameMember(&m, &s.Member, v.Before(now, s.MemberAt.Add(positionPublishInterval(v)))) {
		return pass("the member key is up to date")
	}
	if !s.MemberAt.IsZero() && defersPublish(now, v) {
		return pass("the member key is published after the change of leader")
	}
	return act("our member key is out of date", state.Publish{Member: m})
}

// pulseSlots keeps a replication slot for each member, and for member_slots_ttl after the member
// has disappeared, so that a returning standby still finds its WAL. A member that was removed loses
// its slot. The leader advances the slot of a member that streams from a standby. The rule also
// keeps the configured slots. A standby that is eligible for promotion has all of these slots as
// well, at the leader's positions. Other slots are left alone.
func pulseSlots(now time.Time, v *state.View) Verdict {
	switch {
	case v.Task != nil || v.Local.Obs.SQL == nil || v.Local.Obs.Unopened != nil || v.Local.Closed:
		return pass("a task is running, or the server does not accept connections")
	case v.MayWrite() && !v.HasAuthority(now), v.Lease.State == state.LeasePromised:
		return pass("this node is not the leader")
	}
	a := v.SlotOrder(now)
	changes := state.ChangesSlots(a, v.Local.Obs.SQL.Slots)
	switch {
	case !changes && len(a.Advance) == 0:
		return pass("the slots are up to date")
	case slotsCanWait(now, v, a):
		return pass("the promotion goes first")
	case v.Before(now, v.Configured.SlotsAt.Add(v.Settings.LoopWait)) && v.Configured.Slots == state.SlotOrderKey(a):
		return pass("the slots were updated this loop")
	case !changes && v.IsReplicationRoot():
		return act("members that stream from a standby have advanced: advancing their slots", a)
	case !changes:
		return act("the leader's slots have advanced: advancing ours", a)
	}
	return act("creating or dropping slots", a)
}

// pulseAnswer replies to a command as soon as its result is known.
func pulseAnswer(now time.Time, v *state.View) Verdict {
	rest := pass("no command is waiting for a reply")
	for _, c := range v.Commands {
		switch cmd := c.Command.(type) {
		case state.Look, state.CheckStream:
			if !v.Local.Sent.Before(c.At) {
				return act("a fresh observation was requested", state.Reply{Command: c.ID})
			}
			rest = act("a fresh observation is requested", state.Observe{})
		case state.Refresh:
			if !v.Store.Sent.Before(c.At) && !isUnguardedAfterPause(v) {
				return act("a fresh read of the DCS was requested", state.Reply{Command: c.ID})
			}
		case state.Await:
			if p, ok := state.LocalPosition(&v.Local); ok && p.LSN >= cmd.LSN {
				return act("the awaited position is reached", state.Reply{Command: c.ID})
			}
			if !v.Before(now, v.Local.Sent.Add(awaitPollInterval)) {
				rest = act("a command is waiting for a WAL position", state.Observe{})
			}
		}
	}
	return rest
}

// pulseFetchWAL fetches the WAL that this standby is missing from the agent of a leader whose
// server is down, when that leader offers it. It responds when the WAL is replayed, or with the
// reason why not.
func pulseFetchWAL(_ time.Time, v *state.View) Verdict {
	for _, c := range v.Commands {
		offer, isOffer := c.Command.(state.FetchWAL)
		if !isOffer {
			continue
		}
		if last := v.LastResult(postgres.TaskFetchWAL); last != nil && !last.At.Before(c.At) {
			reply := state.Reply{Command: c.ID}
			if last.Fault != nil {
				reply.Refused = last.Fault.Text
			}
			return act("the fetch of the leader's last WAL has ended: "+cmp.Or(reply.Refused, "it is replayed"), reply)
		}
		if v.Local.Sent.Before(c.At) {
			return act(offer.Leader+" offers its last WAL: checking the server", state.Observe{})
		}
		if why := whyNoFetch(v, offer); why != "" {
			return act("not fetching the leader's last WAL: "+why, state.Reply{Command: c.ID, Refused: why})
		}
		source := *v.LeaderMember()
		t := postgres.Task{Kind: postgres.TaskFetchWAL, Timeline: offer.End.Timeline, End: offer.End.LSN}
		return act("fetching the last WAL of "+offer.Leader+", whose server is down",
			state.RunTask{Task: t, Source: &source, Token: offer.Token})
	}
	return pass("no leader offers its last WAL")
}

// pulsePromise responds to a leader's failsafe request. A member that accepts the leader stays out
// of elections for a ttl. It therefore refuses if it is the leader itself, has requested the leader
// key and may get it, or has seen that another member is the leader.
func pulsePromise(now time.Time, v *state.View) Verdict {
	for _, c := range v.Commands {
		cmd, ok := c.Command.(state.Failsafe)
		if !ok || !v.Local.Known {
			continue // whether our server can write is known in a moment
		}
		if !v.Settings.Failsafe {
			return act("failsafe_mode is off here",
				state.Reply{Command: c.ID, Off: true, Refused: "failsafe_mode is off"})
		}
		if why := failsafeRefusal(now, v, cmd.Ask); why != "" {
			return act("not accepted as leader by failsafe mode: "+cmd.Ask.Name,
				state.Reply{Command: c.ID, Refused: why})
		}
		promise := promiseTo(now, v, &cmd.Ask)
		return act("accepted as leader by failsafe mode: "+cmd.Ask.Name, state.Reply{Command: c.ID, Promise: promise})
	}
	return pass("no failsafe request is pending")
}
