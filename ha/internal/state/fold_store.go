package state

import (
	"cmp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// fold marks the part of our copy of the store that is out of date.
func (e Hinted) fold(now time.Time, v *View) {
	v.Store.Seen, v.Store.Hinted = max(v.Store.Seen, e.Hint.Version), e.Hint.Version
	key := e.Hint.Key
	member, isMember := strings.CutPrefix(key, "members/")
	if key == "leader" || key == "" {
		v.Store.LeaderHint = now
	}
	switch {
	case v.Store.coversHint(e.Hint):
	case key == "tanist-renewal": // the store is read only when this is overdue
		v.Internal.Renewal.see(now, e.Hint.Version)
	case isMember:
		foldMemberHint(v, member, e.Hint.Put)
	case key == "status":
		foldStatusHint(v, e.Hint)
	case key == "news":
		v.Store.Stale = true
		// A new member needs a slot.
		newcomer := v.Lease.State == LeaseHeld && v.Store.Cluster.Member(string(e.Hint.Value)) == nil
		v.Store.Urgent = v.Store.Urgent || newcomer || v.memberUpdatesUrgent() || v.CountsOnStandbys()
	case key == "events", strings.HasPrefix(key, "left/"):
		v.Store.Stale = true
	case key == "history", key == "failsafe", key == "optime/leader":
		v.Store.Stale = true
		v.Store.Urgent = v.Store.Urgent || v.memberUpdatesUrgent()
	default:
		v.Store.Stale, v.Store.Urgent = true, true
	}
}

// coversHint reports whether the last read shows the change of a hint, or will: a transaction sends
// a hint for each of its keys. Only an equal version counts, as a store that was restored gives
// lower ones to new changes.
func (s *StoreView) coversHint(h dcs.Hint) bool {
	return h.Put && h.Version != 0 && (h.Version == s.Covered || h.Version == s.Cluster.Version)
}

// memberUpdatesUrgent reports whether a change of a member key may decide something: there is no
// leader, a hand-over is requested, prepared or in progress, or we await members in a new store.
func (v *View) memberUpdatesUrgent() bool {
	awaitsMembers := v.HoldsKey() && (v.Handover != nil || !v.Shutdown.IsZero() || v.StoreChanged())
	return v.Store.Cluster.Leader == nil || v.Store.Cluster.Failover != nil || awaitsMembers ||
		v.Store.Cluster.PendingUpgrade() != nil
}

// CountsOnStandbys reports whether we choose synchronous standbys by their member keys. Commits may
// be waiting for one that is about to leave.
func (v *View) CountsOnStandbys() bool { return v.Lease.State == LeaseHeld && v.Settings.Sync.On() }

// foldMemberHint handles a change of a member key. put means that it was certainly written, and not
// deleted.
func foldMemberHint(v *View, member string, put bool) {
	s := &v.Store
	l, known := s.Cluster.Leader, s.Cluster.Member(member)
	switch {
	case member == v.Self.Name:
		s.Stale, s.Drifted = s.Stale || !put, true // written by us, most of the time
		return
	case known == nil, known.Data.State != dcs.StateRunning && v.CountsOnStandbys():
		// a new member needs a slot, and one that runs by now may become a synchronous standby
		s.Stale, s.Urgent = true, true
	case put:
		s.Drifted = true
	default:
		s.Stale = true
	}
	if v.memberUpdatesUrgent() || l.Name == member && !v.LeaderReady() { // a new leader, until it runs as primary
		s.Stale, s.Urgent = true, true
	}
}

// foldStatusHint handles a write of /status, which the leader makes once per loop while clients
// write. If the hint carries the value, no read is needed.
func foldStatusHint(v *View, h dcs.Hint) {
	s := &v.Store
	switch {
	case v.Lease.State == LeaseHeld: // our own
	case v.memberUpdatesUrgent():
		s.Stale, s.Urgent = true, true
	case h.Value == nil:
		s.Stale = true
	case s.Known && h.Version > s.Cluster.Version:
		if status, ok := dcs.DecodeStatus(h.Value); ok {
			s.Cluster.Status = status
		}
	}
}

// foldStoreResponse records whether the store is available, by the outcome of a request.
func (v *View) foldStoreResponse(now time.Time, f *Fault) {
	if a := v.Store.Answered; f == nil && !a.IsZero() && !v.Before(now, a.Add(2*v.Settings.LoopWait)) {
		v.Store.Away = now // this process was suspended
	}
	if f == nil || f.Kind == FaultConflict || f.Kind == FaultSessionLost {
		if !v.Store.FailedAt.IsZero() {
			v.Store.Outage = Outage{v.Store.FailedAt, now}
		}
		v.Store.Answered, v.Store.FailedAt, v.Store.Problem = now, time.Time{}, ""
		return
	}
	if v.Store.FailedAt.IsZero() {
		v.Store.FailedAt, v.Store.FailedWhy = now, f.Text
	}
	v.Store.Refused, v.Store.Away = now, now
	v.Store.Problem = f.Text
	v.Store.Stale = true
}

func (e Loaded) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	if e.Fault != nil {
		v.Store.Urgent = true
		return
	}
	s := &v.Store
	if f := e.Cluster.Failover; f != nil && (s.Cluster.Failover == nil || s.Cluster.Failover.Version != f.Version) {
		v.RequestSeen = now
	}
	missed := s.Known && hadLeaderBetween(&s.Cluster, &e.Cluster)
	pausedLeader, wasPaused := lastPausedLeader(v)
	isRestored := v.StoreChanged() && s.Cluster.Config == nil // it may be empty first, and get the backup later
	if foldStoreChanged(now, v, &e.Cluster) {
		missed, isRestored = false, true
	}
	syncEnded := s.Cluster.Sync != nil && e.Cluster.Sync == nil && !v.Sync.Managed
	if (!s.Known || syncEnded) && !v.Settings.Sync.On() && !v.NeedsData() {
		v.Configured.Version++ // synchronous_standby_names was left as it was until now
	}
	before := s.Cluster
	s.Known, s.Cluster, s.Sent, s.At = true, e.Cluster, e.Sent, now
	v.Internal.SentTimeline = 0
	foldOtherVersion(now, v, &before)
	FoldSlots(now, v, &before)
	s.Seen = max(s.Seen, e.Cluster.Version)
	foldConfig(now, v, &before, &e)
	foldFormerSlots(v, &before, isRestored)
	foldSucceeded(v)
	v.Newest = max(v.Newest, NewestTimeline(&e.Cluster))
	foldMixed(now, v)
	foldOwnMemberKey(now, v)
	v.Internal.Renewal.see(now, e.Cluster.Renewal.Version)
	foldLeaderSeen(now, v)
	v.Failsafe.Members = e.Cluster.Failsafe
	v.expireFailsafeDoubt(now, e.Sent)
	foldVacancy(now, v, missed)
	v.Vacancy.Unseen = v.Vacancy.Unseen ||
		missed && v.IsVacant() && acquiredBetween(&before, &e.Cluster, v.Vacancy.LastName)
	foldStoreSettled(now, v)
	if v.Rejoin.Leader != leaderIncarnation(&e.Cluster) {
		v.Rejoin = Rejoin{Leader: leaderIncarnation(&e.Cluster), Since: now}
		if e.Cluster.Leader != nil {
			s.Outage = Outage{} // the store has served this leader
			v.Failsafe.Promise.Internal.ConnURL = ""
		}
		v.Failsafe.Reached = nil
		v.Failsafe.Promise.Slots = nil // the next leader's WAL may differ at these positions
	}
	foldClaimSeen(v)
	foldPauseRead(now, v)
	if wasPaused && isRestored {
		noteLostPause(now, v, pausedLeader, &before)
	}
	foldLostPause(now, v)
}

// foldClaimSeen compares /initialize in a linearizable read with our claim. An empty key that is
// bound to our session is ours, even if the response to our claim was lost: no other node would
// ever touch it.
func foldClaimSeen(v *View) {
	i, mine := v.Store.Cluster.Initialize, v.Initialize.Mine
	switch {
	case mine != nil && (i == nil || i.Entry.Created != mine.Entry.Created):
		v.Initialize.Mine = nil
	case mine == nil && i != nil && i.SystemID == "" && v.Session.ID != "" && i.Entry.Session == v.Session.ID:
		v.Initialize.Mine = i
	}
}

// foldLeaderSeen compares what a linearizable read shows of the leader key with what we thought.
func foldLeaderSeen(now time.Time, v *View) {
	l := v.Store.Cluster.Leader
	mine := v.isOurLeaderKey(l)
	switch {
	case v.Lease.State == LeaseHeld && v.StoreChanged() && mine:
		v.Lease = leaseFromRead(now, v, l.Meta) // it was created again, and the response was lost
	case v.Lease.State == LeaseHeld && keepsLeadingInNewStore(now, v):
	case v.Lease.State == LeaseHeld && !mine && l != nil && l.Name == v.Self.Name &&
		!v.Lease.RenewFailed.IsZero() && !v.StoreChanged():
		// A renewal with unknown outcome may have moved the key to another session of ours. The
		// next renewal shows it.
	case v.Lease.State == LeaseHeld && l == nil:
		v.foldLeaderKeyGone(now, "the DCS shows another leader key, or none")
	case v.Lease.State == LeaseHeld && (!mine || l.Meta.Created != v.Lease.Leader.Created):
		v.foldLeaseLost("the DCS shows another leader key, or none")
	case v.Lease.State == LeasePromised:
		foldPromised(now, v, mine)
	case v.Lease.State == LeaseDoubt && mine:
		// It is dated from the session's last confirmation, whatever became of the acquire (safety
		// 1.4).
		v.Lease.State, v.Lease.Leader, v.Lease.Since = LeaseHeld, l.Meta, now
		v.Lease.Auth = v.SessionAuthority()
		v.Lease.Late, v.Lease.Looked, v.Lease.Unconfirmed = true, now, true
	case v.Lease.State == LeaseDoubt || v.Lease.State == LeaseLost:
		if !mine {
			v.Lease = Lease{Cause: v.Lease.Cause, Internal: LeaseInternal{Released: v.Lease.Internal.Released}}
			v.TookOver = v.TookOver && !(l != nil && l.Name == v.Self.Name) // retry a failed takeover
		}
	case v.Lease.State == LeaseNone && mine:
		v.Lease = leaseFromRead(now, v, l.Meta)
	}
}

// leaseFromRead is the lease for a leader key that a read showed bound to our session.
func leaseFromRead(now time.Time, v *View, l dcs.Meta) Lease {
	return Lease{
		State:       LeaseHeld,
		Leader:      l,
		Since:       now,
		Decided:     now,
		Late:        true,
		Looked:      now,
		Unconfirmed: true,
		Auth:        v.SessionAuthority(),
	}
}

// SessionAuthority is the authority from a leader key that is bound to our session. A keepalive
// alone proves nothing: a deposed leader of the store may have answered it.
func (v *View) SessionAuthority() Authority {
	return Authority{Sent: v.Session.Proven, TTL: v.Session.TTL}
}

func (v *View) foldLeaseLost(cause string) {
	v.Lease = Lease{State: LeaseLost, Cause: cause}
	v.Store.Stale, v.Store.Urgent = true, true
}

// hadLeaderBetween reports whether a member has led between two reads: each leader writes one of
// these keys, at the latest when it acquires. Two reads without a leader are then separate
// vacancies, and responses from the first say nothing about the second.
func hadLeaderBetween(was, is *dcs.Cluster) bool {
	return was.Reserved.Version != is.Reserved.Version ||
		was.HistoryVersion != is.HistoryVersion ||
		was.FailsafeVersion != is.FailsafeVersion
}

// acquiredBetween reports whether the leader key was acquired between two reads, and not just used
// by the known leader. A member of Patroni reserves no timeline: it shows in the history.
func acquiredBetween(was, is *dcs.Cluster, known string) bool {
	n := len(is.History)
	return was.Reserved.Version != is.Reserved.Version ||
		was.HistoryVersion != is.HistoryVersion && n > 0 && is.History[n-1].Leader != known
}

// foldVacancy records the last leader, and since when there is none. missed means that an unknown
// member has led since the last read.
func foldVacancy(now time.Time, v *View, missed bool) {
	c := &v.Store.Cluster
	switch {
	case c.Leader != nil:
		v.Vacancy = Vacancy{
			Known:    withAbsentVoters(c, v.Vacancy.Known),
			LastName: c.Leader.Name,
			LastSeen: now,
			Last:     c.Member(c.Leader.Name),
		}
		return
	case missed && !v.Vacancy.Since.IsZero():
		v.Vacancy = Vacancy{Known: v.Vacancy.Known, Since: now}
	}
	if v.Vacancy.Since.IsZero() {
		v.Vacancy.Since, v.Vacancy.Moved = now, time.Time{}
	}
	v.Vacancy.Known = withMembers(c.Members, v.Vacancy.Known)
	if m := c.Member(v.Vacancy.LastName); m != nil {
		v.Vacancy.Last = m
		v.Vacancy.Internal.HandedOver = v.Vacancy.Internal.HandedOver || m.Data.TanistHeir != ""
		v.Vacancy.Ended = v.Vacancy.Ended || m.Data.Role == dcs.RoleDemoted && m.Data.State == dcs.StateStopped
	}
	if d := v.DepartedMember(v.Vacancy.LastName); d != nil { // an agent that exits deletes its member key
		v.Vacancy.Ended = v.Vacancy.Ended || d.Role == dcs.RoleDemoted && d.State == dcs.StateStopped
	}
}

// leaderIncarnation is the version at which the leader key was created; 0 if there is none.
func leaderIncarnation(c *dcs.Cluster) dcs.Version {
	if c.Leader == nil {
		return 0
	}
	return c.Leader.Meta.Created
}

func (e SessionKept) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	if e.Fault != nil {
		v.Session.Failed = now
		if e.Fault.Kind == FaultSessionLost {
			v.foldSessionLost(now)
		}
		return
	}
	if e.Alive.Session != v.Session.ID && v.Lease.State == LeaseHeld && !v.StoreChanged() {
		v.foldLeaderKeyGone(now, "our DCS session ended")
	}
	if e.Alive.Session != v.Session.ID {
		v.Store.Stale, v.Store.Urgent = true, true // a store that has forgotten our session may have forgotten more
	}
	kept, proven := e.Sent.Add(-e.Alive.Age), v.Session.Proven
	if e.Alive.Session != v.Session.ID {
		proven = kept // it was opened by a write
	}
	v.Session = SessionView{
		ID:     e.Alive.Session,
		TTL:    e.Alive.TTL,
		Kept:   kept,
		Sent:   e.Sent,
		Proven: proven,
		Pace:   e.Alive.Pace,
	}
	if e.Alive.Version > v.Store.Seen {
		v.Store.Stale, v.Store.Seen = true, e.Alive.Version
	}
}

// namesakeRewriteInterval keeps two agents with one name from flooding the DCS, by overwriting each
// other's member key as fast as they read it.
const namesakeRewriteInterval = time.Second

// foldOwnMemberKey notes that our member key must be written again, if it was deleted or replaced.
func foldOwnMemberKey(now time.Time, v *View) {
	m := v.Store.Cluster.Member(v.Self.Name)
	if v.Session.ID == "" || m != nil && m.Meta.Session == v.Session.ID {
		return
	}
	if m == nil || v.HoldsKey() || now.Sub(v.Store.MemberAt) >= namesakeRewriteInterval {
		v.Store.MemberAt = time.Time{}
	}
}

func (v *View) foldSessionLost(now time.Time) {
	if v.Lease.State == LeaseHeld && !v.StoreChanged() {
		v.foldLeaderKeyGone(now, "our DCS session ended")
	}
	v.Session = SessionView{}
	v.Store.MemberAt = time.Time{}
}

func (e Acquired) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	decided, timeline := v.Lease.Decided, v.Lease.Timeline
	before, held := v.Lease.Auth, v.Lease.State == LeasePromised
	switch {
	case e.Fault == nil:
		v.PromoteFailures, v.Changed = 0, StoreChange{}
		v.Failsafe.Doubt = nil // a write under an earlier incarnation of the key can no longer succeed
		began := e.Sent.Add(-e.Held.Age)
		v.Session = confirmedSession(e.Held, e.Sent, began)
		v.Lease = Lease{
			State:    LeaseHeld,
			Leader:   e.Held.Leader,
			Since:    now,
			Decided:  decided,
			Timeline: timeline,
			Auth:     Authority{Sent: began, TTL: e.Held.TTL},

			Internal: LeaseInternal{StatusOmitted: timeline == 0, HasProof: v.Lease.Internal.HasProof && !held},
		}
		if held {
			v.Lease.Auth = longerAuthority(before, v.Lease.Auth)
		}
		if !v.Before(now, decided.Add(time.Second)) {
			v.Lease.Late, v.Lease.Looked = true, now
		}
	case e.Fault.Kind == FaultUnknown:
		// Nothing is known until a read shows it: the lease stays in doubt.
	case v.Leads():
		// The key could not be created again, after failsafe mode or in a store that was wiped: our
		// authority lasts as long as it did.
	case e.Fault.Kind == FaultSessionLost, e.Fault.Kind == FaultConflict:
		v.Lease = Lease{}
	default:
		v.Lease, v.TookOver = Lease{}, false // what did not reach the store is tried again
	}
	if e.Fault.Is(FaultSessionLost) {
		v.foldSessionLost(now)
	}
	v.Store.Stale, v.Store.Urgent = true, true
}

// confirmedSession is our session after an acquire or a renewal, which confirms it as of kept.
func confirmedSession(held dcs.Held, sent, kept time.Time) SessionView {
	return SessionView{ID: held.Leader.Session, TTL: held.TTL, Kept: kept, Sent: sent, Proven: kept, Pace: held.Pace}
}

func (e Renewed) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	foldFailsafeWritten(now, v, e)
	if v.Store.MemberRides && e.Fault != nil {
		v.Store.MemberAt, v.Store.MemberFailed = time.Time{}, now
	}
	if v.Lease.State != LeaseHeld {
		return
	}
	v.Lease.countStatusFailure(e.Fault)
	switch {
	case e.Fault == nil:
		v.Lease.Leader = e.Held.Leader
		// After the ttl was reduced, the session keeps the old one for a while. The guard already
		// uses the new ttl, so the rules must too.
		v.Lease.Auth = Authority{Sent: e.Sent, TTL: min(e.Held.TTL, cmp.Or(v.Settings.TTL, e.Held.TTL))}
		v.Lease.RenewFailed, v.Lease.RenewProblem, v.Lease.Unconfirmed = time.Time{}, "", false
		v.Session = confirmedSession(e.Held, e.Sent, e.Sent)
		v.Store.Seen = max(v.Store.Seen, e.Held.Version)
		if e.Held.Unheard {
			v.Store.Stale, v.Store.Urgent = true, true
		}
	case e.Fault.Kind == FaultConflict:
		v.foldLeaseLost("the DCS says that the leader key is not ours any more: " + e.Fault.Text)
	case e.Fault.Kind == FaultSessionLost:
		v.foldSessionLost(now)
	default:
		v.Lease.RenewFailed, v.Lease.RenewProblem = now, e.Fault.Text
		v.Session.Pace.Takes = max(v.Session.Pace.Takes, e.Held.Pace.Takes)
		if ttl := e.Held.TTL; ttl > 0 && !v.Lease.Auth.ByFailsafe {
			v.Lease.Auth.TTL = min(v.Lease.Auth.TTL, ttl)
		}
	}
}

// countStatusFailure records the outcome of a renewal, if that carried /status.
func (l *Lease) countStatusFailure(fault *Fault) {
	switch {
	case l.Internal.StatusOmitted:
	case fault != nil:
		l.Internal.StatusFailures++
	default:
		l.Internal.StatusFailures = 0
	}
}

func (e Released) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	v.Store.Stale, v.Store.Urgent = true, true
	switch {
	case e.Fault == nil || e.Fault.Kind == FaultConflict || e.Fault.Kind == FaultSessionLost:
		v.Lease = Lease{Cause: "released", Internal: LeaseInternal{Released: true}}
		if v.Handover != nil {
			h := *v.Handover
			h.Released = true
			v.Handover = &h
		}
	case e.Fault.Kind == FaultUnknown:
		// In doubt until read.
	default:
		// Nothing was written: the key is still ours, but authority has to be proven anew.
		v.Lease.State = LeaseDoubt
	}
}

func (e Claimed) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	v.Store.Stale, v.Store.Urgent = true, true
	if e.Fault != nil {
		v.Initialize.Failed = now
		return
	}
	i := e.Initialize
	v.Initialize = ClaimView{Mine: &i}
}

func (e Wrote) fold(now time.Time, v *View) {
	v.foldStoreResponse(now, e.Fault)
	if e.What == (Publish{}).Name() {
		if e.Fault != nil {
			v.Store.MemberAt, v.Store.MemberFailed = time.Time{}, now
		}
		if e.Fault.Is(FaultSessionLost) {
			v.foldSessionLost(now)
		}
		return
	}
	v.Store.WriteFailed = time.Time{}
	if e.Fault != nil {
		v.Store.WriteFailed = now
	}
	// Read the result before writing again.
	v.Store.Stale, v.Store.Urgent = true, true
}
