package state

import (
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// foldLeaderKeyGone records that the leader key no longer exists. If its session expired during a
// store outage and every member has accepted us since, none of them can have taken it, and the
// promises replace it. In any other case the lease is lost.
func (v *View) foldLeaderKeyGone(now time.Time, cause string) {
	l, s := &v.Lease, &v.Session
	expired := s.ID != "" && !v.Before(now, s.Kept.Add(s.TTL))
	if !l.Auth.ByFailsafe || !v.Before(now, v.Budget().Rule) || !expired || v.Handover != nil || !v.MayWrite() {
		v.foldLeaseLost(cause)
		return
	}
	v.Lease = Lease{State: LeasePromised, Auth: l.Auth, Since: l.Since, Timeline: l.Timeline, Cause: cause}
	v.Store.Stale, v.Store.Urgent = true, true
}

// foldPromised compares what a linearizable read shows with a key that has expired under our
// promises.
func foldPromised(now time.Time, v *View, mine bool) {
	c := &v.Store.Cluster
	switch {
	case mine: // an acquire whose response was lost
		auth := v.Lease.Auth
		v.Lease = Lease{
			State:    LeaseHeld,
			Leader:   c.Leader.Meta,
			Since:    now,
			Decided:  v.Lease.Decided,
			Timeline: v.Lease.Timeline,
			Auth:     longerAuthority(auth, v.SessionAuthority()),
		}
		v.Failsafe.Doubt = nil
	case c.Leader != nil:
		v.foldLeaseLost("the DCS shows another leader key")
	case !matchesKnownFailsafe(v, c.Failsafe):
		v.foldLeaseLost("the leader key is gone, and /failsafe differs from the list of members that accepted this " +
			"leader")
	case !v.LeadsByPromises(now):
		v.Lease = Lease{Cause: v.Lease.Cause, Internal: LeaseInternal{Released: v.Lease.Internal.Released}}
	}
}

// matchesKnownFailsafe reports whether /failsafe, as read, lists this node and only members that it
// has contacted.
func matchesKnownFailsafe(v *View, read map[string]string) bool {
	known := v.FailsafeMembers()
	for name := range read {
		if _, ok := known[name]; !ok {
			return false
		}
	}
	_, ok := read[v.Self.Name]
	return ok
}

// expireFailsafeDoubt forgets a write of unknown outcome once it can no longer reach the store.
func (v *View) expireFailsafeDoubt(now, sent time.Time) {
	if v.Failsafe.Doubt != nil && sent.Sub(v.Failsafe.DoubtAt) >= v.LongestTTL(now) {
		v.Failsafe.Doubt = nil
	}
}

// foldFailsafeWritten records the outcome of the /failsafe that a renewal wrote.
func foldFailsafeWritten(now time.Time, v *View, e Renewed) {
	f := &v.Failsafe
	written := f.Writing
	f.Writing = nil
	switch {
	case e.Fault == nil:
		if written != nil {
			f.Members = written
		}
		f.Failed, f.Problem = time.Time{}, ""
		v.expireFailsafeDoubt(now, e.Sent)
	case e.Fault.Kind == FaultConflict || e.Fault.Kind == FaultSessionLost:
	case len(written) > 0:
		d := maps.Clone(written)
		maps.Copy(d, f.Doubt)
		f.Doubt, f.DoubtAt = d, now
	}
}

// fold counts the responses of a round. They give authority only if all members accept, if the
// previous authority still lasts (otherwise another member may have led meanwhile), and if the
// store does not respond.
func (e FailsafeAnswered) fold(now time.Time, v *View) {
	f := &v.Failsafe
	f.Asked = nil
	if !v.IsKeyUnconfirmed() || !v.NeedsPromises() || !v.Before(now, v.Budget().Rule) {
		return
	}
	f.Reached = map[string]postgres.LSN{}
	for _, a := range e.Answers {
		if a.Accepted {
			f.Reached[a.Name] = a.LSN
		}
	}
	ttl, problem := v.shortestTTL(now), ""
	names := slices.Sorted(maps.Keys(v.WithoutSelf(v.FailsafeMembers())))
	for _, name := range names {
		i := slices.IndexFunc(e.Answers, func(a FailsafeAnswer) bool { return a.Name == name })
		switch {
		case i < 0:
			problem = name + " was not asked"
		case !e.Answers[i].Accepted:
			problem = name + ": " + e.Answers[i].Problem
		case e.Answers[i].Promise > 0:
			ttl = min(ttl, e.Answers[i].Promise)
		}
		if problem != "" {
			f.Failed, f.Problem = now, problem
			return
		}
	}
	f.Failed, f.Problem = now, "the members have accepted this leader for too short a time"
	if a := (Authority{Sent: e.Sent, TTL: ttl, ByFailsafe: true}); a.End().After(v.Lease.Auth.End()) {
		v.Lease.Auth = a
		f.Failed, f.Problem = time.Time{}, ""
	}
}

// foldPromiseMade records a promise. Without a leader key, nothing else shows that the last
// comparison of our WAL was with another leader.
func foldPromiseMade(now time.Time, v *View, p *Promise) {
	if v.Store.Cluster.Leader == nil && v.LeaderName() != p.To {
		v.Rejoin = Rejoin{Since: now}
	}
	v.Failsafe.Promise = *p
	v.Failsafe.Promise.Internal.SystemID = v.SystemID()
}

// foldAcceptedLeader forgets the accepted leader when the promise is over. Its position counts in
// place of an older one in /status, until the store shows a newer timeline or another database.
func foldAcceptedLeader(now time.Time, v *View) {
	p, c := &v.Failsafe.Promise, &v.Store.Cluster
	if !now.Before(p.Until) {
		p.Internal.ConnURL = ""
	}
	if id := p.Internal.SystemID; id != "" && v.SystemID() != "" && id != v.SystemID() {
		return // a major upgrade was made or rolled back
	}
	if p.Internal.Position.Timeline >= max(postgres.Timeline(c.Reserved.Timeline), LastTimeline(c.History)) {
		c.Status.Optime = max(c.Status.Optime, uint64(p.Internal.Position.LSN))
	}
}
