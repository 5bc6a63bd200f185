package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// pulseRules keep facts and promises fresh. Their actions run in parallel with those of later rules.
var pulseRules = []Rule{
	{"pulse.configure", beside(LaneConfigure, pulseConfigure)},
	{"pulse.observe", beside(LaneObserve, pulseObserve)},
	{"pulse.sweep", beside(LanePostgres, pulseSweep)},
	{"pulse.hung", pulseHung},
	{"pulse.renew", beside(LaneStore, pulseRenew)},
	{"pulse.failsafe", beside(LaneFailsafe, pulseFailsafe)},
	{"pulse.fence", beside(LaneFence, pulseFence)},
	{"pulse.session", beside(LaneStore, pulseSession)},
	{"pulse.load", beside(LaneStore, pulseLoad)},
	{"pulse.publish", beside(LaneStore, pulsePublish)},
	{"pulse.slots", beside(LaneSlots, pulseSlots)},
	{"pulse.answer", pulseAnswer},
	{"pulse.promise", pulsePromise},
}

// retry is the pause between two attempts at an overdue renewal.
const retry = 100 * time.Millisecond

// pulseConfigure applies changed settings to the server, before anything else is asked of it.
func pulseConfigure(now time.Time, v *View) Verdict {
	if v.Configured.Done == v.Configured.Version && !v.newStandbyRole() {
		if !v.leads() && v.relaysFeedback() != v.Configured.Feedback {
			return act("copies of logical slots in the cascade have changed: setting hot_standby_feedback",
				Configure{v.serverSettings()})
		}
		return v.configureStandbySlots()
	}
	return act("the settings changed", Configure{v.serverSettings()})
}

// pulseObserve observes the server once per loop, and at once when something has happened to it.
func pulseObserve(now time.Time, v *View) Verdict {
	switch {
	case v.Local.Stale || !v.Local.Known:
		return act("something happened to the server", Observe{})
	case !v.before(now, v.Local.Sent.Add(v.Settings.LoopWait)):
		return act("the periodic check of the server is due", Observe{})
	case v.startsAsPrimary() && v.Local.Obs.Postmaster == nil && !v.before(now, v.Local.Sent.Add(5*retry)):
		return act("a server is starting: the fence needs to know its process", Observe{})
	case !v.before(now, v.resumedLook()) && v.Local.Sent.Before(v.resumedLook()):
		return act("the standby streams again: does it replay what it gets?", Observe{})
	}
	return pass("observed a moment ago")
}

// resumedLook is when a standby that streams again is looked at once more: a primary that was restarted may have settings which pause the replay.
func (v *View) resumedLook() time.Time {
	if v.Local.Resumed.IsZero() {
		return time.Time{}
	}
	return v.Local.Resumed.Add(time.Second)
}

// pulseSweep kills the leftover processes of a crashed server: its backends may continue answering their clients. The guard does that, too,
// unless it is frozen or gone at that moment (safety 5.4).
func pulseSweep(now time.Time, v *View) Verdict {
	if !v.Local.Unswept || v.running() {
		return pass("no server crashed, or its leftover processes are gone")
	}
	return act("the server has crashed: killing leftover server processes", RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate}, Why: WhyCrash})
}

// hung is when a request to the store counts as one that hangs, beyond what it takes by nature: most are answered within some milliseconds.
const hung = 3 * retry

// pulseHung cancels a leader's hanging request when a newer notification about the leader key has arrived: the store is reachable again,
// and may have ended our session (safety 1.7). The next request finds out.
func pulseHung(now time.Time, v *View) Verdict {
	switch f := &v.Lanes[LaneStore]; {
	case v.Lease.State != LeaseHeld || f.ID == 0 || !v.Store.LeaderHint.After(f.Since):
		return pass("no pending request is older than the last notification about the leader key")
	case v.before(now, f.Since.Add(hung+attempt(v.Session.Pace))):
		return pass("the request was sent a moment ago")
	default:
		return act("the leader key may have changed while a request hangs: cancelling the request", GiveUpRequest{f.ID, "news of the leader key came past it"})
	}
}

// pulseRenew confirms that we still hold the leader key, in time to try twice. An overdue renewal is repeated at once.
func pulseRenew(now time.Time, v *View) Verdict {
	switch {
	case v.Lease.State != LeaseHeld:
		return pass("we do not hold the leader key")
	case v.changed():
		return pass("the store that could confirm it does not answer any more")
	case v.lapses(now):
		return pass("the disk hangs: leaving the leader key to others")
	case v.givesKey():
		return pass("the leader key is about to be released")
	case v.before(now, v.renewAt()):
		return pass("renewed this loop")
	}
	return act("renewing the leader key", v.renewal(now))
}

// givesKey reports whether nothing but the release of the leader key is left of a hand-over. A renewal that takes its time by nature would
// stand in its way, and the next one behind it.
func (v *View) givesKey() bool {
	h := v.Handover
	return h != nil && h.Reached != "" && !h.Released && v.Lease.State == LeaseHeld && !v.awaitsSynchronousHeir(v.Now)
}

// renewAt is when the next renewal is due.
func (v *View) renewAt() time.Time {
	switch at := v.ClockJump.At; {
	case !v.Lease.RenewFailed.IsZero():
		return v.Lease.RenewFailed.Add(retry)
	case v.Lease.Unconfirmed && !v.Lease.Giving:
		return v.Lease.Since
	case v.ClockJump.By > 0 && v.Lease.Auth.Sent.Before(at):
		return at // the machine may have been frozen
	}
	if at := v.moveAt(); v.Settings.TTL != v.AskedTTL && at.Before(v.Lease.Auth.Sent.Add(v.budget().Period)) {
		return at
	}
	return v.Lease.Auth.Sent.Add(v.budget().Period)
}

// moveAt is when the leader key may move to a session of the ttl that is set now. The guard's deadlines only ever grow: under a shorter
// session than the one that it was told of, it would let the server live on after the key. It is told of no more than the shorter one would
// allow (see order), and the move waits until that is more than it knows.
func (v *View) moveAt() time.Time {
	if v.Settings.TTL >= v.AskedTTL || v.Fence.Until.IsZero() {
		return time.Time{}
	}
	// A moment later, so that the fence is told of the shorter session's steps at once: those of a long one begin earlier (failsafe seed 240).
	return v.Fence.Until.Add(time.Millisecond - NewBudget(Authority{TTL: v.Settings.TTL}, v.Settings.LoopWait).Kill.Sub(time.Time{}))
}

func (v *View) renewal(now time.Time) RenewKey {
	ttl := v.sessionTTL(now)
	r := dcs.Renew{Leader: v.Lease.Leader, TTL: ttl, Status: v.status(now), Member: v.member(), Failsafe: v.failsafeNews()}
	r.Member.TanistTTL = seconds(ttl)
	r.Publish = v.renewalPublishes(now, r.Member)
	if !v.Lease.RenewFailed.IsZero() {
		r.Status, r.Publish = nil, false // a store that takes no writes may still prove that the key is ours
	}
	return RenewKey{r}
}

// renewalPublishes reports whether the renewal takes the member key along, which saves a request: what has changed, and a new position in the loop before it
// would be published by itself. Where a renewal follows the other (ZooKeeper, with a ttl of few ticks) there is no other time for it.
func (v *View) renewalPublishes(now time.Time, m dcs.MemberData) bool {
	s := &v.Store
	switch {
	case !s.MemberFailed.IsZero() && v.before(now, s.MemberFailed.Add(v.sessionRetry(now))):
		return false // it shall not make renewals fail
	case s.MemberAt.IsZero():
		return true
	}
	return !sameMember(&m, &s.Member, v.before(now, s.MemberAt.Add(v.positionPause()-v.Settings.LoopWait)))
}

// pulseFailsafe asks every member of /failsafe to accept us for another ttl while the store's answer is unknown. It starts after half of
// the time that the present authority leaves to the rules. An answer of the store is never overruled: a refusal demotes at once.
func pulseFailsafe(now time.Time, v *View) Verdict {
	members := v.inFailsafe()
	_, listed := v.Failsafe.Members[v.Self.Name] // for certain: over a store without /failsafe, a restart would forget every promise
	switch {
	case !v.Settings.Failsafe:
		return pass("failsafe_mode is off")
	case !v.leads() || !v.mayWrite() || !v.before(now, v.budget().Rule):
		return pass("we do not lead")
	case !v.storeUnknown():
		return pass("the store answers")
	case !listed:
		return pass("we are not in /failsafe")
	case v.before(now, v.failsafeAt()):
		return pass("there is time, or the members were asked a moment ago")
	}
	return act("DCS is not accessible: asking every member of /failsafe", AskFailsafe{Members: v.others(members), Ask: v.failsafeAsk(now)})
}

// pulseFence tells the guard of the new end of our authority, and disarms it when the server is proven to be down, or in recovery with no
// promotion requested. A fence that was lost while the server may write is armed again at once.
func pulseFence(now time.Time, v *View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced:
		return pass("there is no fence")
	case f.Armed && v.harmless():
		return act("the server cannot write: disarming the fence", DisarmFence{v.Local.Obs.Postmaster})
	case !v.leads() || !v.mayWrite():
		return pass("nothing to extend")
	case v.guarded() && !v.free(LaneWatchdog):
		return pass("waiting for the watchdog's answer, which decides how long we may continue")
	case v.guarded() && f.Order.Postmaster == nil && v.startsAsPrimary() && v.Local.Obs.Postmaster == nil:
		return pass("the fence guards the server that is being started; we do not know its process yet")
	}
	o := v.order(now)
	switch {
	case !v.before(now, o.Fast):
		return pass("our authority has ended")
	case !v.guarded() || o.Kill.After(f.Order.Kill) || v.firesEarly(o) || (f.Order.Postmaster == nil && o.Postmaster != nil):
		return act("telling the fence when our authority ends", ArmFence{o})
	}
	return pass("the fence knows the end of our authority")
}

// pulseSession keeps the session of the member key alive while we do not lead (a leader's renewal does that, too).
func pulseSession(now time.Time, v *View) Verdict {
	s := &v.Session
	switch {
	case v.Lease.State == LeaseHeld && !v.changed():
		return pass("the renewal keeps the session")
	case v.foreign() && v.changed():
		return pass("the store holds another cluster")
	case !v.Local.Known || !v.nameChecked() || v.slotTaken() != nil:
		return pass("our member key is not published yet")
	case s.ID != "" && s.Failed.IsZero() && v.before(now, s.Sent.Add(v.sessionPeriod())) && v.AskedTTL == v.sessionTTL(now):
		return pass("the session was renewed this loop")
	}
	return act("renewing the session", v.keepSession(now))
}

// keepSession asks for our session with the ttl that it is to have.
func (v *View) keepSession(now time.Time) KeepSession {
	r := dcs.KeepAlive{TTL: v.sessionTTL(now), Member: v.member()}
	r.Member.TanistTTL = seconds(r.TTL)
	return KeepSession{r}
}

// sessionTTL is the ttl to ask for. The session must outlast the guard's deadline, or another member could lead while our server still
// writes (safety 1.3 and 5.6). So a takeover keeps the ttl of the earlier run, and no session becomes shorter before moveAt. That also
// holds while it is unknown whether the key is ours.
func (v *View) sessionTTL(now time.Time) time.Duration {
	switch {
	case !v.holds() && !v.TookOver && v.ownOldKey():
		return max(v.Settings.TTL, v.keyTTL(v.Self.Name))
	case v.before(now, v.moveAt()):
		return v.AskedTTL
	}
	return v.Settings.TTL
}

// keyTTL is the ttl that a member's key tells of its session; 0: nothing.
func (v *View) keyTTL(name string) time.Duration {
	m := findMember(&v.Store.Cluster, name)
	if m == nil {
		return 0
	}
	return time.Duration(min(m.Data.TanistTTL, maxTTL)) * time.Second
}

// maxTTL bounds what is believed of a ttl in a member key, in seconds.
const maxTTL = 24 * 3600

func (v *View) sessionPeriod() time.Duration { return min(v.Settings.LoopWait, v.Settings.TTL/3) }

// sessionRetry is the pause after a failed request to the store: short at first, half a second in a long outage.
func (v *View) sessionRetry(now time.Time) time.Duration {
	if v.before(now, v.Store.FailedAt.Add(2*time.Second)) {
		return retry
	}
	return 5 * retry
}

// calmLoops is how many loops a change may wait that nothing is decided by, and driftLoops how many one that is most likely a member's new
// position: all of them read by all would cost the store the square of their number. Who races reads them anew in any case.
const (
	calmLoops  = 3
	driftLoops = 30
)

// pulseLoad reads the store when something has changed: at once if a decision depends on it.
func pulseLoad(now time.Time, v *View) Verdict {
	s, drift := &v.Store, time.Duration(driftLoops)
	if v.countsOnStandbys() {
		drift = 1 // a position may hide that a synchronous standby asks to be released
	}
	switch {
	case s.Known && v.followsMemberKeys() && !v.before(now, s.Sent.Add(calmLoops*v.Settings.LoopWait)):
		return act("replication slots follow the positions in member keys", LoadCluster{}) // no hint may tell of them
	case s.Known && !s.Stale && !s.Drifted:
		return pass("nothing has changed")
	case s.Known && !s.Urgent && v.before(now, s.Sent.Add(min(calmLoops, drift)*v.Settings.LoopWait)):
		return pass("what has changed can wait")
	case s.Known && !s.Stale && v.before(now, s.Sent.Add(drift*v.Settings.LoopWait)):
		return pass("only members' positions have changed")
	}
	return act("the store has changed", LoadCluster{})
}

// pulsePublish writes our member key: at once when a field that affects the decisions of others has changed, positions once per loop.
func pulsePublish(now time.Time, v *View) Verdict {
	s := &v.Store
	if v.Session.ID == "" || !v.Local.Known || v.givesKey() { // the release writes the member key, too
		return pass("not now")
	}
	m := v.member()
	if !s.MemberAt.IsZero() && sameMember(&m, &s.Member, v.before(now, s.MemberAt.Add(v.positionPause()))) {
		return pass("the member key is up to date")
	}
	if !s.MemberAt.IsZero() && v.hurries(now) {
		return pass("the change of leader goes first")
	}
	return act("our member key is out of date", Publish{m})
}

// positionPause is how long a position may stand in the member key; a leader's stands in /status, too, with each renewal.
func (v *View) positionPause() time.Duration {
	if v.Lease.State == LeaseHeld {
		return 6 * v.Settings.LoopWait
	}
	return v.Settings.LoopWait
}

// pulseSlots keeps a replication slot for each member, and for member_slots_ttl after it has gone, so
// that a standby that is absent finds its WAL. The leader advances the slot of a member that streams
// from a standby. It also keeps the configured slots. A standby that may lead has them all as well,
// at the positions of the leader's. Slots of others are left alone.
func pulseSlots(now time.Time, v *View) Verdict {
	switch {
	case v.Task != nil || v.Local.Obs.SQL == nil || v.Local.Closed:
		return pass("not now")
	case v.mayWrite() && !v.authority(now), v.Lease.State == LeasePromised:
		return pass("we do not lead")
	}
	a := v.slotOrder(now)
	changes := a.changes(v.Local.Obs.SQL.Slots)
	switch {
	case !changes && len(a.Advance) == 0:
		return pass("the slots are there")
	case v.slotsCanWait(now, a):
		return pass("the promotion goes first")
	case v.before(now, v.Configured.SlotsAt.Add(v.Settings.LoopWait)) && v.Configured.Slots == a.key():
		return pass("the slots were updated this loop")
	case !changes && v.atTheTop():
		return act("members that stream from a standby have advanced: advancing their slots", a)
	case !changes:
		return act("the leader's slots have advanced: advancing ours", a)
	}
	return act("creating or dropping slots", a)
}

// pulseAnswer answers a command whose answer is known.
func pulseAnswer(now time.Time, v *View) Verdict {
	rest := pass("nobody waits for an answer")
	for _, c := range v.Commands {
		switch cmd := c.Command.(type) {
		case Look, CheckStream:
			if !v.Local.Sent.Before(c.At) {
				return act("a fresh observation was requested", Reply{Command: c.ID})
			}
			rest = act("a fresh observation is requested", Observe{})
		case Refresh:
			if !v.Store.Sent.Before(c.At) {
				return act("a fresh read of the store was requested", Reply{Command: c.ID})
			}
		case Await:
			if p, ok := v.Local.position(); ok && p.LSN >= cmd.LSN {
				return act("the awaited position is reached", Reply{Command: c.ID})
			}
			if !v.before(now, v.Local.Sent.Add(awaitPause)) {
				rest = act("a position is awaited", Observe{})
			}
		}
	}
	return rest
}

// awaitPause is the time between two looks at our position while somebody awaits it; a hand-over takes one or two.
const awaitPause = 5 * time.Millisecond

// pulsePromise answers a leader that asks to be accepted. A member that accepts stays out of elections for a ttl. So a member refuses if it
// leads, has asked for the leader key and may get it, or has read that another member leads.
func pulsePromise(now time.Time, v *View) Verdict {
	for _, c := range v.Commands {
		cmd, ok := c.Command.(Failsafe)
		if !ok || !v.Local.Known {
			continue // whether our server can write is known in a moment
		}
		if !v.Settings.Failsafe {
			return act("failsafe_mode is off here", Reply{Command: c.ID, Off: true, Refused: "failsafe_mode is off"})
		}
		if why := v.refusal(now, cmd.Ask.Name); why != "" {
			return act("not accepted as leader by failsafe mode: "+cmd.Ask.Name, Reply{Command: c.ID, Refused: why})
		}
		return act("accepted as leader by failsafe mode: "+cmd.Ask.Name,
			Reply{Command: c.ID, Promise: &Promise{To: cmd.Ask.Name, Until: now.Add(v.longestTTL(now)), Slots: cmd.Ask.Slots}})
	}
	return pass("no leader asks to be accepted")
}
