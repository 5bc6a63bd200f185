package ha

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// race is what the peers say about who should lead, as of one moment.
type race struct {
	ask      []Action // polls to begin
	pending  string   // a member whose answer is waited for
	writable string   // a member that answers as writable
	ahead    string   // a member that may lead and has more of the log
	by       postgres.Position
	tied     string    // a member that may lead, has as much, and a higher failover_priority
	priority int       // of that member
	heard    time.Time // when the last answer that counts was asked for
	silent   []Action  // polls of members whose silence or lack of an exact position is no news any more

	undecided    string    // a member that may lead, and may have more than it reports
	undecidedEnd time.Time // until when it is waited for
}

// absentPatience is how long the answer of a member whose key has expired is waited for: a leader's authority has ended with it, and a
// standby that lives comes back by itself.
const absentPatience = 300 * time.Millisecond

// answerAge is how old an answer may be before it is asked for again.
const answerAge = 2 * time.Second

// silenceAge is the same for a member that did not answer: it takes the whole of pollTimeout to say so, and while one silent member is
// asked again the silence of the others must not go out of date.
const silenceAge = 6 * time.Second

// race asks whom it has to, and compares positions with ours. since bounds from below when answers must have been asked for.
func (v *View) race(now, since time.Time, self postgres.Position) race {
	var r race
	c := &v.Store.Cluster
	for i := range c.Members {
		if m := &c.Members[i]; m.Name != v.Self.Name && m.Data.APIURL != "" {
			v.hear(&r, now, since, m, time.Time{}, self)
		}
	}
	// Members whose keys have expired: a store that was away for long has forgotten everybody.
	for i := range v.Vacancy.Known {
		if m := &v.Vacancy.Known[i]; m.Name != v.Self.Name && m.Data.APIURL != "" && findMember(c, m.Name) == nil {
			v.hear(&r, now, since, m, v.patience(now, m.Name), self)
		}
	}
	for _, m := range v.onlyInFailsafe() {
		v.hear(&r, now, since, &m, v.patience(now, m.Name), self)
	}
	return r
}

// onlyInFailsafe lists the members that this node knows from /failsafe alone, if it is not listed
// there itself. Their answers have let it into the election. An agent answers before its member key
// is written, and may have WAL that nobody else has.
func (v *View) onlyInFailsafe() (members []dcs.Member) {
	all := v.Store.Cluster.Failsafe
	if _, listed := all[v.Self.Name]; listed {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		known := slices.ContainsFunc(v.Vacancy.Known, func(m dcs.Member) bool { return m.Name == name })
		if !known && findMember(&v.Store.Cluster, name) == nil {
			members = append(members, v.failsafePeer(name, all[name]))
		}
	}
	return members
}

// patience is until when the answer of an absent member is waited for. One that has answered since the vacancy lives, and is heard out.
func (v *View) patience(now time.Time, name string) time.Time {
	p := v.Peers[name]
	switch {
	case p.Answer.Reachable && !p.AskedAt.Before(v.Vacancy.Since):
		return time.Time{}
	case p.Asking != 0:
		return p.Sent.Add(absentPatience)
	}
	return now.Add(absentPatience)
}

// hear weighs one member's answer; patience, if set, ends the wait for it.
func (v *View) hear(r *race, now, since time.Time, m *dcs.Member, patience time.Time, self postgres.Position) {
	p := v.Peers[m.Name]
	age := answerAge
	if !p.Answer.Reachable {
		age = silenceAge
	}
	fresh := !p.At.IsZero() && !p.AskedAt.Before(since) && v.before(now, p.At.Add(age))
	if !fresh {
		if p.Asking == 0 {
			r.ask = append(r.ask, PollPeer{*m})
		}
		if patience.IsZero() || v.before(now, patience) {
			r.pending = m.Name
		}
		return
	}
	if p.AskedAt.After(r.heard) {
		r.heard = p.AskedAt
	}
	a := p.Answer
	if !a.Reachable {
		if p.Asking == 0 && !v.before(now, p.At.Add(answerAge)) {
			r.silent = append(r.silent, PollPeer{*m})
		}
		return
	}
	if a.Writable {
		r.writable = m.Name
	}
	order := comparePositions(a.Position, self)
	if a.Unfit != "" && order > 0 && v.awaitsUnfit(now) {
		a.Unfit = ""
	}
	barred := v.barred(now, m, &a) != ""
	if !p.exactSince(since) {
		v.hearUndecided(r, now, m, barred)
	}
	if barred {
		return
	}
	switch {
	case a.Position.LSN == 0, v.cutOffLeader(now, m.Name):
	case order > 0:
		r.ahead, r.by = m.Name, a.Position
	case order == 0 && FailoverPriority(m) > v.Settings.Tags.FailoverPriority && m.Name != v.Vacancy.LastName:
		r.tied, r.priority = m.Name, FailoverPriority(m)
	}
}

// unfitEnd is until when members whose disks take no writes leave the leader key to others.
func (v *View) unfitEnd(now time.Time) time.Time { return v.Vacancy.Since.Add(v.longestTTL(now)) }

// awaitsUnfit reports whether such a member counts that has more of the log: there may be room on its disk in a moment, and without it rows
// are lost. To one that is no better off itself it counts for as long as it is there.
func (v *View) awaitsUnfit(now time.Time) bool {
	return !v.named(now) && (v.unfitDisk() != "" || v.before(now, v.unfitEnd(now)))
}

// waitFor waits while a better candidate exists. Meanwhile those who were silent are asked again: who has come back since may
// be ahead, too, when that other member goes.
func (r *race) waitFor(format string, args ...any) Verdict {
	if len(r.silent) > 0 {
		return act(fmt.Sprintf(format, args...), r.silent...)
	}
	return wait(format, args...)
}

// comparePositions orders two positions: the newer timeline wins, as what an older one holds beyond the switch was never
// acknowledged by the newer one's leader; then the longer log (safety 3.2). A timeline of zero is unknown and compared by LSN alone.
func comparePositions(a, b postgres.Position) int {
	switch {
	case a.Timeline != b.Timeline && a.Timeline != 0 && b.Timeline != 0:
		if a.Timeline > b.Timeline {
			return 1
		}
		return -1
	case a.LSN > b.LSN:
		return 1
	case a.LSN < b.LSN:
		return -1
	}
	return 0
}

// expect is what the decision to race was made on, for the store to compare in the same request (safety 3.6).
func (v *View) expect() dcs.Expect {
	c := &v.Store.Cluster
	e := dcs.Expect{Failsafe: c.FailsafeVersion, History: c.HistoryVersion, Reserved: c.Reserved.Version, IgnoreInitialize: true}
	if c.Sync != nil {
		e.Sync = c.Sync.Version
	}
	return e
}

// sessionTooOld reports whether the session was not kept for half of its TTL: a key acquired with it would have little authority (safety 1.4). Where
// the proof lags behind, the acquire itself sees to it (dcs.Dated).
func (v *View) sessionTooOld(now time.Time) bool {
	return v.Session.ID == "" || !v.before(now, v.Session.Sent.Add(v.Session.TTL/2))
}

// handedOver reports whether the last leader released its key in order, for us, after its server had stopped: it names us in its member key, or an operator
// named us to it.
func (v *View) handedOver(now time.Time) bool {
	f, last := v.Store.Cluster.Failover, v.Vacancy.Last
	if last == nil || last.Data.Role != dcs.RoleDemoted || findMember(&v.Store.Cluster, last.Name) == nil {
		return false
	}
	if last.Data.TanistHeir == v.Self.Name { // also when it has said more of itself since
		return last.Data.State == dcs.StateStopping || last.Data.State == dcs.StateStopped
	}
	// "demoted" is what every former leader says; "stopping" beside it is written by a release alone.
	return last.Data.State == dcs.StateStopping && v.requestDue(now, f) && f.Leader != "" && f.Candidate == v.Self.Name && last.Name == f.Leader
}

// handedToUs reports whether it was handed over to us and we have everything: what the last leader said of its log last is here. Who has
// led in between, unseen, has reserved a timeline that we do not have.
func (v *View) handedToUs(now time.Time) bool {
	self, known := v.Local.position()
	return v.handedOver(now) && known && v.lag() <= 0 && self.Timeline >= postgres.Timeline(v.Store.Cluster.Reserved.Timeline)
}

// looksForEnd reports whether it was handed over to us, and our log was not looked at since: its end has come in between.
func (v *View) looksForEnd(now time.Time) bool {
	return v.handedOver(now) && !v.handedToUs(now) && !v.Local.Sent.After(v.Vacancy.Since)
}

// newestOf is the highest timeline that the store tells of.
func newestOf(c *dcs.Cluster) postgres.Timeline {
	newest := postgres.Timeline(c.Reserved.Timeline)
	if n := len(c.History); n > 0 {
		newest = max(newest, postgres.Timeline(c.History[n-1].Timeline)+1)
	}
	for i := range c.Members {
		m := &c.Members[i].Data
		newest = max(newest, postgres.Timeline(m.Timeline), postgres.Timeline(m.TanistTimeline))
	}
	return newest
}

// nextTimeline is the number that our promotion would take: above every number that a leader has reserved, or that anybody tells of.
func (v *View) nextTimeline() postgres.Timeline {
	self, _ := v.Local.position()
	newest := max(self.Timeline, v.Newest, newestOf(&v.Store.Cluster))
	for _, p := range v.Peers {
		newest = max(newest, p.Answer.Position.Timeline)
	}
	if v.primary() {
		return newest // no promotion follows; what is in use is reserved all the same
	}
	if v.changed() || v.systemID() == "" {
		newest += v.gap() // what was reserved is forgotten
	}
	return newest + 1
}

// gap makes it unlikely that a promotion takes a number that was taken before in a store that has forgotten so, by somebody who is away now:
// each node skips some, in each store others, and more than were given away in any short time.
func (v *View) gap() postgres.Timeline {
	h := fnv.New32a()
	_, _ = h.Write([]byte(v.Self.Name + "/" + v.Store.Cluster.StoreID))
	return postgres.Timeline(8 + h.Sum32()%32)
}

// lastPrimary is another member whose key says that it runs as primary.
func (v *View) lastPrimary() *dcs.Member {
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name && runsAsPrimary(m) {
			return m
		}
	}
	return nil
}

// lag is how many bytes this node lacks of what the last leader had when it said so last; below zero: it has more. What an older timeline holds
// beyond the switch is on no way to the leader's log, however long it is.
func (v *View) lag() int64 {
	self, _ := v.Local.position()
	shared := uint64(self.LSN)
	for _, h := range v.Store.Cluster.History {
		if self.Timeline != 0 && h.Timeline >= uint32(self.Timeline) {
			shared = min(shared, h.LSN)
		}
	}
	return int64(v.Store.Cluster.Status.Optime) - int64(shared)
}

// chosen reports whether an operator named this node as the candidate of a switchover or failover.
func (v *View) chosen(now time.Time) bool {
	f := v.Store.Cluster.Failover
	return v.requestDue(now, f) && f.Candidate == v.Self.Name
}

// acquire asks for the leader key as things stand.
func (v *View) acquire() AcquireKey {
	m := v.member()
	if v.standby() && !v.Settings.StandbyCluster {
		m.Role = dcs.RolePromoted // it stands there before the server can write (safety 3.1)
	}
	return AcquireKey{dcs.Acquire{Expect: v.expect(), Member: m, Timeline: uint32(v.nextTimeline())}}
}

// newcomerTime is how long members of a store that knows nobody are given to announce themselves.
func (v *View) newcomerTime() time.Duration { return min(v.Settings.RetryTimeout, 5*time.Second) }
