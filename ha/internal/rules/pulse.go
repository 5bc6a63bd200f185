package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// pulseRules keep facts and promises fresh. Their actions run in parallel with those of later
// rules.
var pulseRules = []Rule{
	{"pulse.configure", beside(state.LaneConfigure, pulseConfigure)},
	{"pulse.observe", beside(state.LaneObserve, pulseObserve)},
	{"pulse.sweep", beside(state.LanePostgres, reportsFailure(pulseSweep))},
	{"pulse.hung", pulseHung},
	{"pulse.renew", beside(state.LaneStore, pulseRenew)},
	{"pulse.failsafe", beside(state.LaneFailsafe, pulseFailsafe)},
	{"pulse.fence", beside(state.LaneFence, pulseFence)},
	{"pulse.session", beside(state.LaneStore, pulseSession)},
	{"pulse.load", beside(state.LaneStore, pulseLoad)},
	{"pulse.publish", beside(state.LaneStore, pulsePublish)},
	{"pulse.slots", beside(state.LaneSlots, pulseSlots)},
	{"pulse.answer", pulseAnswer},
	{"pulse.promise", pulsePromise},
}

// pulseConfigure applies changed settings to the server, before anything else is asked of it.
func pulseConfigure(now time.Time, v *state.View) Verdict {
	if v.Configured.Done == v.Configured.Version && !v.StandbyRoleChanged() {
		if !v.Leads() && relaysFeedback(v) != v.Configured.Feedback {
			return act("copies of logical slots in the cascade have changed: setting hot_standby_feedback",
				state.Configure{Settings: serverSettings(v)})
		}
		return configureStandbySlots(v)
	}
	return act("the settings changed", state.Configure{Settings: serverSettings(v)})
}

// pulseObserve observes the server once per loop, and at once when something has happened to it.
func pulseObserve(now time.Time, v *state.View) Verdict {
	switch {
	case v.Local.Stale || !v.Local.Known:
		return act("something happened to the server", state.Observe{})
	case !v.Before(now, v.Local.Sent.Add(v.Settings.LoopWait)):
		return act("the periodic check of the server is due", state.Observe{})
	case v.StartsAsPrimary() && v.Local.Obs.Postmaster == nil && !v.Before(now, v.Local.Sent.Add(5*state.RetryInterval)):
		return act("a server is starting: the fence needs to know its process", state.Observe{})
	case !v.Before(now, resumedLook(v)) && v.Local.Sent.Before(resumedLook(v)):
		return act("the standby streams again: does it replay what it gets?", state.Observe{})
	}
	return pass("observed a moment ago")
}

// resumedLook is when a standby that streams again is looked at once more: a primary that was
// restarted may have settings which pause the replay.
func resumedLook(v *state.View) time.Time {
	if v.Local.Resumed.IsZero() {
		return time.Time{}
	}
	return v.Local.Resumed.Add(time.Second)
}

// pulseSweep kills the leftover processes of a crashed server: its backends may continue answering
// their clients. The guard does that, too, unless it is frozen or gone at that moment (safety 5.4).
func pulseSweep(now time.Time, v *state.View) Verdict {
	if !v.Local.Unswept || v.IsRunning() {
		return pass("no server crashed, or its leftover processes are gone")
	}
	return act("the server has crashed: killing leftover server processes", state.RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: state.WhyCrash})
}

// hung is when a request to the store counts as one that hangs, beyond what it takes by nature:
// most are answered within some milliseconds.
const hung = 3 * state.RetryInterval

// pulseHung cancels a leader's hanging request when a newer notification about the leader key has
// arrived: the store is reachable again, and may have ended our session (safety 1.7). The next
// request finds out.
func pulseHung(now time.Time, v *state.View) Verdict {
	switch f := &v.Lanes[state.LaneStore]; {
	case v.Lease.State != state.LeaseHeld || f.ID == 0 || !v.Store.LeaderHint.After(f.Since):
		return pass("no pending request is older than the last notification about the leader key")
	case v.Before(now, f.Since.Add(hung+state.RenewalTimeout(v.Session.Pace))):
		return pass("the request was sent a moment ago")
	default:
		return act("the leader key may have changed while a request hangs: cancelling the request", state.GiveUpRequest{Request: f.ID, Cause: "news of the leader key came past it"})
	}
}

// pulseRenew confirms that we still hold the leader key, in time to try twice. An overdue renewal
// is repeated at once.
func pulseRenew(now time.Time, v *state.View) Verdict {
	switch {
	case v.Lease.State != state.LeaseHeld:
		return pass("we do not hold the leader key")
	case v.StoreChanged():
		return pass("the store that could confirm it does not answer any more")
	case lapses(now, v):
		return pass("the disk hangs: leaving the leader key to others")
	case givesKey(v):
		return pass("the leader key is about to be released")
	case v.Before(now, renewAt(v)):
		return pass("renewed this loop")
	}
	return act("renewing the leader key", renewal(now, v))
}

// givesKey reports whether nothing but the release of the leader key is left of a hand-over. A
// renewal that takes its time by nature would stand in its way, and the next one behind it.
func givesKey(v *state.View) bool {
	h := v.Handover
	return h != nil && h.Reached != "" && !h.Released && v.Lease.State == state.LeaseHeld && !awaitsSynchronousHeir(v.Now, v)
}

// renewAt is when the next renewal is due.
func renewAt(v *state.View) time.Time {
	switch at := v.ClockJump.At; {
	case !v.Lease.RenewFailed.IsZero():
		return v.Lease.RenewFailed.Add(state.RetryInterval)
	case v.Lease.Unconfirmed && !v.Lease.Giving:
		return v.Lease.Since
	case v.ClockJump.By > 0 && v.Lease.Auth.Sent.Before(at):
		return at // the machine may have been frozen
	}
	if at := moveAt(v); v.Settings.TTL != v.AskedTTL && at.Before(v.Lease.Auth.Sent.Add(v.Budget().Period)) {
		return at
	}
	return v.Lease.Auth.Sent.Add(v.Budget().Period)
}

// moveAt is when the leader key may move to a session of the ttl that is set now. The guard's
// deadlines only ever grow: under a shorter session than the one that it was told of, it would let
// the server live on after the key. It is told of no more than the shorter one would allow (see
// order), and the move waits until that is more than it knows.
func moveAt(v *state.View) time.Time {
	if v.Settings.TTL >= v.AskedTTL || v.Fence.Until.IsZero() {
		return time.Time{}
	}
	// A moment later, so that the fence is told of the shorter session's steps at once: those of a
	// long one begin earlier (failsafe seed 240).
	return v.Fence.Until.Add(time.Millisecond - state.NewBudget(state.Authority{TTL: v.Settings.TTL}, v.Settings.LoopWait).Kill.Sub(time.Time{}))
}

func renewal(now time.Time, v *state.View) state.RenewKey {
	ttl := sessionTTL(now, v)
	r := dcs.Renew{Leader: v.Lease.Leader, TTL: ttl, Status: status(now, v), Member: Member(v), Failsafe: failsafeNews(v)}
	r.Member.TanistTTL = seconds(ttl)
	r.Publish = renewalPublishes(now, v, r.Member)
	if !v.Lease.RenewFailed.IsZero() {
		r.Status, r.Publish = nil, false // a store that takes no writes may still prove that the key is ours
	}
	return state.RenewKey{Request: r}
}

// renewalPublishes reports whether the renewal takes the member key along, which saves a request:
// what has changed, and a new position in the loop before it would be published by itself. Where a
// renewal follows the other (ZooKeeper, with a ttl of few ticks) there is no other time for it.
func renewalPublishes(now time.Time, v *state.View, m dcs.MemberData) bool {
	s := &v.Store
	switch {
	case !s.MemberFailed.IsZero() && v.Before(now, s.MemberFailed.Add(sessionRetry(now, v))):
		return false // it shall not make renewals fail
	case s.MemberAt.IsZero():
		return true
	}
	return !sameMember(&m, &s.Member, v.Before(now, s.MemberAt.Add(positionPause(v)-v.Settings.LoopWait)))
}

// pulseFailsafe asks every member of /failsafe to accept us for another ttl while the store's
// answer is unknown. It starts after half of the time that the present authority leaves to the
// rules. An answer of the store is never overruled: a refusal demotes at once.
func pulseFailsafe(now time.Time, v *state.View) Verdict {
	members := v.FailsafeMembers()
	// for certain: over a store without /failsafe, a restart would forget every promise
	_, listed := v.Failsafe.Members[v.Self.Name]
	switch {
	case !v.Settings.Failsafe:
		return pass("failsafe_mode is off")
	case !v.Leads() || !v.MayWrite() || !v.Before(now, v.Budget().Rule):
		return pass("we do not lead")
	case !v.IsKeyUnconfirmed():
		return pass("the store answers")
	case !listed:
		return pass("we are not in /failsafe")
	case v.Before(now, failsafeAt(v)):
		return pass("there is time, or the members were asked a moment ago")
	}
	return act("DCS is not accessible: asking every member of /failsafe", state.AskFailsafe{Members: v.WithoutSelf(members), Ask: failsafeAsk(now, v)})
}

// pulseFence tells the guard of the new end of our authority, and disarms it when the server is
// proven to be down, or in recovery with no promotion requested. A fence that was lost while the
// server may write is armed again at once.
func pulseFence(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced:
		return pass("there is no fence")
	case f.Armed && harmless(v):
		return act("the server cannot write: disarming the fence", state.DisarmFence{Running: v.Local.Obs.Postmaster})
	case !v.Leads() || !v.MayWrite():
		return pass("nothing to extend")
	case v.IsGuarded() && !v.IsLaneFree(state.LaneWatchdog):
		return pass("waiting for the watchdog's answer, which decides how long we may continue")
	case v.IsGuarded() && f.Order.Postmaster == nil && v.StartsAsPrimary() && v.Local.Obs.Postmaster == nil:
		return pass("the fence guards the server that is being started; we do not know its process yet")
	}
	o := order(now, v)
	switch {
	case !v.Before(now, o.Fast):
		return pass("our authority has ended")
	case !v.IsGuarded() || o.Kill.After(f.Order.Kill) || firesEarly(v, o) || (f.Order.Postmaster == nil && o.Postmaster != nil):
		return act("telling the fence when our authority ends", state.ArmFence{Order: o})
	}
	return pass("the fence knows the end of our authority")
}

// pulseSession keeps the session of the member key alive while we do not lead (a leader's renewal
// does that, too).
func pulseSession(now time.Time, v *state.View) Verdict {
	s := &v.Session
	switch {
	case v.Lease.State == state.LeaseHeld && !v.StoreChanged():
		return pass("the renewal keeps the session")
	case v.StoreHasOtherCluster() && v.StoreChanged():
		return pass("the store holds another cluster")
	case !v.Local.Known || !v.NameChecked() || slotTaken(v) != nil:
		return pass("our member key is not published yet")
	case s.ID != "" && s.Failed.IsZero() && v.Before(now, s.Sent.Add(sessionPeriod(v))) && v.AskedTTL == sessionTTL(now, v):
		return pass("the session was renewed this loop")
	}
	return act("renewing the session", keepSession(now, v))
}

// keepSession asks for our session with the ttl that it is to have.
func keepSession(now time.Time, v *state.View) state.KeepSession {
	r := dcs.KeepAlive{TTL: sessionTTL(now, v), Member: Member(v)}
	r.Member.TanistTTL = seconds(r.TTL)
	return state.KeepSession{Request: r}
}

// sessionTTL is the ttl to ask for. The session must outlast the guard's deadline, or another
// member could lead while our server still writes (safety 1.3 and 5.6). So a takeover keeps the ttl
// of the earlier run, and no session becomes shorter before moveAt. That also holds while it is
// unknown whether the key is ours.
func sessionTTL(now time.Time, v *state.View) time.Duration {
	switch {
	case !v.HoldsKey() && !v.TookOver && v.IsKeyFromEarlierRun():
		return max(v.Settings.TTL, keyTTL(v, v.Self.Name))
	case v.Before(now, moveAt(v)):
		return v.AskedTTL
	}
	return v.Settings.TTL
}

// keyTTL is the ttl that a member's key tells of its session; 0: nothing.
func keyTTL(v *state.View, name string) time.Duration {
	m := state.FindMember(&v.Store.Cluster, name)
	if m == nil {
		return 0
	}
	return time.Duration(min(m.Data.TanistTTL, maxTTL)) * time.Second
}

// maxTTL bounds what is believed of a ttl in a member key, in seconds.
const maxTTL = 24 * 3600

func sessionPeriod(v *state.View) time.Duration { return min(v.Settings.LoopWait, v.Settings.TTL/3) }

// sessionRetry is the pause after a failed request to the store: short at first, half a second in a
// long outage.
func sessionRetry(now time.Time, v *state.View) time.Duration {
	if v.Before(now, v.Store.FailedAt.Add(2*time.Second)) {
		return state.RetryInterval
	}
	return 5 * state.RetryInterval
}

// calmLoops is how many loops a change may wait that nothing is decided by, and driftLoops how many
// one that is most likely a member's new position: all of them read by all would cost the store the
// square of their number. Who races reads them anew in any case.
const (
	calmLoops  = 3
	driftLoops = 30
)

// pulseLoad reads the store when something has changed: at once if a decision depends on it.
func pulseLoad(now time.Time, v *state.View) Verdict {
	s, drift := &v.Store, time.Duration(driftLoops)
	if v.CountsOnStandbys() {
		drift = 1 // a position may hide that a synchronous standby asks to be released
	}
	switch {
	case s.Known && followsMemberKeys(v) && !v.Before(now, s.Sent.Add(calmLoops*v.Settings.LoopWait)):
		// no hint may tell of them
		return act("replication slots follow the positions in member keys", state.LoadCluster{})
	case s.Known && !s.Stale && !s.Drifted:
		return pass("nothing has changed")
	case s.Known && !s.Urgent && v.Before(now, s.Sent.Add(min(calmLoops, drift)*v.Settings.LoopWait)):
		return pass("what has changed can wait")
	case s.Known && !s.Stale && v.Before(now, s.Sent.Add(drift*v.Settings.LoopWait)):
		return pass("only members' positions have changed")
	}
	return act("the store has changed", state.LoadCluster{})
}

// pulsePublish writes our member key: at once when a field that affects the decisions of others has
// changed, positions once per loop.
func pulsePublish(now time.Time, v *state.View) Verdict {
	s := &v.Store
	if v.Session.ID == "" || !v.Local.Known || givesKey(v) { // the release writes the member key, too
		return pass("not now")
	}
	m := Member(v)
	if !s.MemberAt.IsZero() && sameMember(&m, &s.Member, v.Before(now, s.MemberAt.Add(positionPause(v)))) {
		return pass("the member key is up to date")
	}
	if !s.MemberAt.IsZero() && hurries(now, v) {
		return pass("the change of leader goes first")
	}
	return act("our member key is out of date", state.Publish{Member: m})
}

// positionPause is how long a position may stand in the member key; a leader's stands in /status,
// too, with each renewal.
func positionPause(v *state.View) time.Duration {
	if v.Lease.State == state.LeaseHeld {
		return 6 * v.Settings.LoopWait
	}
	return v.Settings.LoopWait
}

// pulseSlots keeps a replication slot for each member, and for member_slots_ttl after it has gone,
// so that a standby that is absent finds its WAL. The leader advances the slot of a member that
// streams from a standby. It also keeps the configured slots. A standby that may lead has them all
// as well, at the positions of the leader's. Slots of others are left alone.
func pulseSlots(now time.Time, v *state.View) Verdict {
	switch {
	case v.Task != nil || v.Local.Obs.SQL == nil || v.Local.Closed:
		return pass("not now")
	case v.MayWrite() && !v.HasAuthority(now), v.Lease.State == state.LeasePromised:
		return pass("we do not lead")
	}
	a := v.SlotOrder(now)
	changes := state.ChangesSlots(a, v.Local.Obs.SQL.Slots)
	switch {
	case !changes && len(a.Advance) == 0:
		return pass("the slots are there")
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

// pulseAnswer answers a command whose answer is known.
func pulseAnswer(now time.Time, v *state.View) Verdict {
	rest := pass("nobody waits for an answer")
	for _, c := range v.Commands {
		switch cmd := c.Command.(type) {
		case state.Look, state.CheckStream:
			if !v.Local.Sent.Before(c.At) {
				return act("a fresh observation was requested", state.Reply{Command: c.ID})
			}
			rest = act("a fresh observation is requested", state.Observe{})
		case state.Refresh:
			if !v.Store.Sent.Before(c.At) {
				return act("a fresh read of the store was requested", state.Reply{Command: c.ID})
			}
		case state.Await:
			if p, ok := state.LocalPosition(&v.Local); ok && p.LSN >= cmd.LSN {
				return act("the awaited position is reached", state.Reply{Command: c.ID})
			}
			if !v.Before(now, v.Local.Sent.Add(awaitPause)) {
				rest = act("a position is awaited", state.Observe{})
			}
		}
	}
	return rest
}

// awaitPause is the time between two looks at our position while somebody awaits it; a hand-over
// takes one or two.
const awaitPause = 5 * time.Millisecond

// pulsePromise answers a leader that asks to be accepted. A member that accepts stays out of
// elections for a ttl. So a member refuses if it leads, has asked for the leader key and may get
// it, or has read that another member leads.
func pulsePromise(now time.Time, v *state.View) Verdict {
	for _, c := range v.Commands {
		cmd, ok := c.Command.(state.Failsafe)
		if !ok || !v.Local.Known {
			continue // whether our server can write is known in a moment
		}
		if !v.Settings.Failsafe {
			return act("failsafe_mode is off here", state.Reply{Command: c.ID, Off: true, Refused: "failsafe_mode is off"})
		}
		if why := refusal(now, v, cmd.Ask.Name); why != "" {
			return act("not accepted as leader by failsafe mode: "+cmd.Ask.Name, state.Reply{Command: c.ID, Refused: why})
		}
		return act("accepted as leader by failsafe mode: "+cmd.Ask.Name,
			state.Reply{Command: c.ID, Promise: &state.Promise{To: cmd.Ask.Name, Until: now.Add(v.LongestTTL(now)), Slots: cmd.Ask.Slots}})
	}
	return pass("no leader asks to be accepted")
}
