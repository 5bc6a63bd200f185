package rules

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// raceRules choose among the members that may lead: the one with the most WAL wins.
var raceRules = []Rule{
	{"vacant.replaying", vacantReplaying},
	{"vacant.poll", vacantPoll},
	{"vacant.primary-alive", vacantPrimaryAlive},
	{"vacant.own-position", vacantOwnPosition},
	{"vacant.receiving", vacantReceiving},
	{"vacant.behind", vacantBehind},
	{"vacant.asynchronous", vacantAsynchronous},
	{"vacant.priority", vacantPriority},
	{"vacant.listed-first", vacantListedFirst},
	{"vacant.timeline", vacantTimeline},
	{"vacant.lagging", vacantLagging},
	{"vacant.undecided", vacantUndecided},
	{"vacant.acquire", vacantAcquire},
}

// vacantReplaying waits while the end of our own WAL is unknown, for W at most. After that the
// lower bound is used: it can only make this node lose, and a promotion replays the rest.
func vacantReplaying(now time.Time, v *state.View) Verdict {
	end := v.Local.LowerBound.Add(v.LongestTTL(now))
	switch {
	case v.Local.LowerBound.IsZero():
		return pass("our position is exact")
	case named(now, v) || !v.Before(now, end):
		return pass("our position is a lower bound, but we have waited long enough, or an operator named this node")
	}
	return watch(now, v, state.RetryInterval, "the server replays its own WAL, whose end is not known yet").until(end)
}

// vacantPoll asks every member for its WAL position, measured after the leader key disappeared.
func vacantPoll(now time.Time, v *state.View) Verdict {
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Vacancy.Since, self)
	switch {
	case len(r.ask) > 0:
		return act("there is no leader: asking the members", r.ask...)
	case r.pending != "":
		return wait("waiting for the answer of %s", r.pending)
	}
	return pass("all members have answered, or were silent")
}

// vacantPrimaryAlive keeps out of the election while some member answers as writable. In a
// store that has lost /failsafe it also does while a member has accepted a leader by failsafe mode:
// this node may never have heard of that leader.
func vacantPrimaryAlive(now time.Time, v *state.View) Verdict {
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Vacancy.Since, self)
	if r.writable == "" && r.promised != "" && (len(v.Store.Cluster.Failsafe) == 0 || v.StoreChanged()) {
		return r.waitFor("%s has accepted a leader by failsafe mode, which may still be writable", r.promised)
	}
	if r.writable == "" {
		return pass("no member answers as writable")
	}
	return r.waitFor("%s is still alive and writable", r.writable)
}

// vacantOwnPosition reads our own WAL position once more after the answers, so that candidates of a
// primary that still writes do not disqualify each other.
func vacantOwnPosition(now time.Time, v *state.View) Verdict {
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Vacancy.Since, self)
	if !v.Local.Sent.Before(r.heard) && v.Local.Sent.After(v.Vacancy.Since) {
		return pass("our own position is as recent as the answers")
	}
	return act("reading our own position again after the answers", state.Observe{})
}

// vacantReceiving waits while WAL still arrives: the old primary is alive. It ends when no more WAL
// arrives, or after primary_race_backoff (W if the last leader has a guard, or is not known).
func vacantReceiving(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() || v.Vacancy.Moved.IsZero() {
		return pass("no more WAL arrives")
	}
	end := v.Vacancy.Since.Add(v.Settings.PrimaryRaceBackoff)
	if guarded(&v.Vacancy) {
		end = v.Vacancy.Since.Add(v.LongestTTL(now))
	}
	if !v.Before(now, end) || !v.Before(now, v.Vacancy.Moved.Add(5*state.RetryInterval)) {
		return pass("no more WAL arrives, or we have waited long enough")
	}
	return watch(now, v, state.RetryInterval, "WAL still arrives: the old primary may be alive").until(end)
}

// vacantBehind keeps a node out of the election while a member that may lead has more WAL, or a
// newer timeline. Where an operator asked for a failover to this node, the other one has W to take
// over, as the request may be older than the vacancy: it may wait for this node, or lag too far
// itself. The candidate of a switchover in a standby cluster need not be the furthest.
func vacantBehind(now time.Time, v *state.View) Verdict {
	if switchesStandbyLeader(v) && chosen(now, v) {
		return pass("we are the candidate of a switchover, and the remote primary has all WAL")
	}
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Vacancy.Since, self)
	end := v.Vacancy.Since.Add(v.LongestTTL(now) + answerAge)
	if r.ahead == "" || named(now, v) && !v.Before(now, end) {
		return pass("no member that may lead is ahead, or it has not taken over, and an operator named this node")
	}
	d := r.waitFor("Wal position of %s is ahead of my wal position: it has %s, this node %s", r.ahead, r.by, self)
	if named(now, v) {
		return d.until(end)
	}
	return d
}

// vacantAsynchronous excludes from the election a node that may lack commits which a synchronous
// leader has acknowledged. Only an operator who names it can let it lead anyway.
func vacantAsynchronous(now time.Time, v *state.View) Verdict {
	key := v.SyncKey()
	if key.Leader == "" || v.IsPrimary() || named(now, v) {
		return pass("replication was asynchronous, or an operator named this node")
	}
	self, _ := state.LocalPosition(&v.Local)
	may, why := key.Race(v.Self.Name, votes(now, v, self))
	if may {
		return pass(why)
	}
	r := assessRace(v, now, v.Vacancy.Since, self)
	if name := pendingVoter(v, key); name != "" {
		return r.waitFor("this node may not lead yet: %s; %s has no exact WAL position yet", why, name)
	}
	return r.waitFor("this node may not lead: %s; if %s cannot come back, tanistctl failover --candidate %s lets it lead anyway, and the commits that it lacks are lost",
		why, key.Voters.With(key.Leader).Without(v.Self.Name), v.Self.Name)
}

// vacantPriority lets a member with as much WAL and a higher failover_priority go first, unless an
// operator named this node.
func vacantPriority(now time.Time, v *state.View) Verdict {
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Vacancy.Since, self)
	switch {
	case r.tied == "" || v.IsPrimary():
		return pass("no member with as much WAL has a higher priority")
	case chosen(now, v):
		return pass("an operator named this node")
	}
	return r.waitFor("%s", priorityLine(r.tied, r.priority, v.Settings.Tags.FailoverPriority))
}

// vacantListedFirst lets a member of /failsafe with as much WAL go before a node that is not
// listed. That node has joined without a leader, so it lacks the logical slots. It ends W after the
// member has reported its position. A higher failover_priority and an operator's choice count for
// more.
func vacantListedFirst(now time.Time, v *state.View) Verdict {
	all := v.Store.Cluster.Failsafe
	if _, listed := all[v.Self.Name]; listed || len(all) == 0 || v.IsPrimary() || chosen(now, v) {
		return pass("we are in /failsafe, there is none, or an operator named this node")
	}
	self, _ := state.LocalPosition(&v.Local)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p, m := v.Peers[name], failsafePeer(v, name, all[name])
		equal := p.Answer.Reachable && comparePositions(p.Answer.Position, self) == 0
		if !equal || barred(now, v, &m, &p.Answer) != "" || state.FailoverPriority(&m) < v.Settings.Tags.FailoverPriority {
			continue
		}
		if end := p.Steady.Add(v.LongestTTL(now)); v.Before(now, end) {
			return wait("this node is not in /failsafe: %s is, has as much WAL, and goes first", name).until(end)
		}
	}
	return pass("no member of /failsafe with as much WAL is about to lead")
}

// vacantTimeline excludes from the election a node that is on an older timeline than the cluster
// has reached: always for a primary that was left behind, for standbys if check_timeline is set.
func vacantTimeline(now time.Time, v *state.View) Verdict {
	h := v.Store.Cluster.History
	self, _ := state.LocalPosition(&v.Local)
	if v.Settings.StandbyCluster || len(h) == 0 || self.Timeline > postgres.Timeline(h[len(h)-1].Timeline) || self.Timeline == 0 {
		return pass("no newer timeline is known")
	}
	newest := h[len(h)-1].Timeline + 1
	if v.IsPrimary() || v.Settings.CheckTimeline {
		return wait("our timeline %d is older than the cluster's, %d", self.Timeline, newest)
	}
	return pass("our timeline is older than the cluster's, but check_timeline is off")
}

// vacantLagging excludes from the election a standby that is further behind the leader's last known
// position than maximum_lag_on_failover, unless an operator named it.
func vacantLagging(now time.Time, v *state.View) Verdict {
	if chosen(now, v) || v.IsPrimary() || lag(v) <= v.Settings.MaximumLagOnFailover {
		return pass("we are not too far behind the leader's last known position")
	}
	return wait("this node lacks %d bytes of what the leader had, more than maximum_lag_on_failover", lag(v))
}

// vacantUndecided waits for a member that may lead and may be ahead: its server starts, or replays
// its own WAL. It ends after W, or after primary_start_timeout if that member may be the last
// leader and this node may lack WAL. In synchronous mode the votes decide instead.
func vacantUndecided(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() || named(now, v) || v.SyncKey().Leader != "" {
		return pass("the server is a primary, an operator named this node, or /sync proves that no commit is missing")
	}
	self, _ := state.LocalPosition(&v.Local)
	r := assessRace(v, now, v.Vacancy.Since, self)
	if r.undecided == "" {
		return pass("no member that may lead is about to report its position")
	}
	what := "has no exact WAL position yet"
	if a := v.Peers[r.undecided].Answer; a.Position.LSN == 0 {
		what = fmt.Sprintf("has no WAL position yet (%s)", a.State)
	}
	return r.waitFor("%s %s, and may be ahead: waiting for it", r.undecided, what).until(r.undecidedEnd)
}

// vacantAcquire asks for the leader key.
func vacantAcquire(now time.Time, v *state.View) Verdict {
	if v.Store.Urgent {
		return act("is the leader key still free?", state.LoadCluster{})
	}
	return act("no member is ahead: asking for the leader key", acquire(v))
}

// race is what the peers say about who should lead, as of one moment.
type race struct {
	ask      []state.Action // polls to begin
	pending  string         // a member whose answer is waited for
	writable string         // a member that answers as writable
	promised string         // a member that answers that failsafe mode is active
	ahead    string         // a member that may lead and has more of the log
	by       postgres.Position
	tied     string         // a member that may lead, has as much, and a higher failover_priority
	priority int            // of that member
	heard    time.Time      // when the last answer that counts was asked for
	silent   []state.Action // polls of members whose silence or lack of an exact position is no news any more

	undecided    string    // a member that may lead, and may have more than it reports
	undecidedEnd time.Time // until when it is waited for
}

// absentPatience is how long the answer of a member whose key has expired is waited for: a leader's
// authority has ended with it, and a standby that lives comes back by itself.
const absentPatience = 300 * time.Millisecond

// answerAge is how old an answer may be before it is asked for again.
const answerAge = 2 * time.Second

// assessRace asks whom it has to, and compares positions with ours. since bounds from below when
// answers must have been asked for.
func assessRace(v *state.View, now, since time.Time, self postgres.Position) race {
	var r race
	c := &v.Store.Cluster
	for i := range c.Members {
		if m := &c.Members[i]; m.Name != v.Self.Name && m.Data.APIURL != "" {
			hear(v, &r, now, since, m, time.Time{}, self)
		}
	}
	// Members whose keys have expired: a store that was away for long has forgotten everybody.
	for i := range v.Vacancy.Known {
		if m := &v.Vacancy.Known[i]; m.Name != v.Self.Name && m.Data.APIURL != "" && state.FindMember(c, m.Name) == nil {
			hear(v, &r, now, since, m, patience(now, v, m.Name), self)
		}
	}
	for _, m := range onlyInFailsafe(v) {
		hear(v, &r, now, since, &m, patience(now, v, m.Name), self)
	}
	return r
}

// onlyInFailsafe lists the members that this node knows from /failsafe alone, if it is not listed
// there itself. Their answers have let it into the election. An agent answers before its member key
// is written, and may have WAL that nobody else has.
func onlyInFailsafe(v *state.View) (members []dcs.Member) {
	all := v.Store.Cluster.Failsafe
	if _, listed := all[v.Self.Name]; listed {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		known := slices.ContainsFunc(v.Vacancy.Known, func(m dcs.Member) bool { return m.Name == name })
		if !known && state.FindMember(&v.Store.Cluster, name) == nil {
			members = append(members, failsafePeer(v, name, all[name]))
		}
	}
	return members
}

// patience is until when the answer of an absent member is waited for. One that has answered since
// the vacancy lives, and is heard out.
func patience(now time.Time, v *state.View, name string) time.Time {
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
func hear(v *state.View, r *race, now, since time.Time, m *dcs.Member, patience time.Time, self postgres.Position) {
	p := v.Peers[m.Name]
	age := answerAge
	if !p.Answer.Reachable {
		age = state.UnreachableAnswerMaxAge
	}
	fresh := !p.At.IsZero() && !p.AskedAt.Before(since) && v.Before(now, p.At.Add(age))
	if !fresh {
		if p.Asking == 0 {
			r.ask = append(r.ask, state.PollPeer{Member: *m})
		}
		if patience.IsZero() || v.Before(now, patience) {
			r.pending = m.Name
		}
		return
	}
	if p.AskedAt.After(r.heard) {
		r.heard = p.AskedAt
	}
	a := p.Answer
	if !a.Reachable {
		if p.Asking == 0 && !v.Before(now, p.At.Add(answerAge)) {
			r.silent = append(r.silent, state.PollPeer{Member: *m})
		}
		return
	}
	if a.Writable {
		r.writable = m.Name
	}
	if a.FailsafeActive {
		r.promised = m.Name
	}
	order := comparePositions(a.Position, self)
	if a.Unfit != "" && order > 0 && awaitsUnfit(now, v) {
		a.Unfit = ""
	}
	barred := barred(now, v, m, &a) != ""
	if !state.HasExactPositionSince(&p, since) {
		hearUndecided(v, r, now, m, barred)
	}
	if barred {
		return
	}
	switch {
	case a.Position.LSN == 0, cutOffLeader(now, v, m.Name):
	case order > 0:
		r.ahead, r.by = m.Name, a.Position
	case order == 0 && state.FailoverPriority(m) > v.Settings.Tags.FailoverPriority && m.Name != v.Vacancy.LastName:
		r.tied, r.priority = m.Name, state.FailoverPriority(m)
	}
}

// unfitEnd is until when members whose disks take no writes leave the leader key to others.
func unfitEnd(now time.Time, v *state.View) time.Time { return v.Vacancy.Since.Add(v.LongestTTL(now)) }

// awaitsUnfit reports whether such a member counts that has more of the log: there may be room on
// its disk in a moment, and without it rows are lost. To one that is no better off itself it counts
// for as long as it is there.
func awaitsUnfit(now time.Time, v *state.View) bool {
	return !named(now, v) && (unfitDisk(v) != "" || v.Before(now, unfitEnd(now, v)))
}

// waitFor waits while a better candidate exists. Meanwhile those who were silent are asked again:
// who has come back since may be ahead, too, when that other member goes.
func (r *race) waitFor(format string, args ...any) Verdict {
	if len(r.silent) > 0 {
		return act(fmt.Sprintf(format, args...), r.silent...)
	}
	return wait(format, args...)
}

// comparePositions orders two positions: the newer timeline wins, as what an older one holds beyond
// the switch was never acknowledged by the newer one's leader; then the longer log (safety 3.2). A
// timeline of zero is unknown and compared by LSN alone.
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

// expect is what the decision to race was made on, for the store to compare in the same request
// (safety 3.6).
func expect(v *state.View) dcs.Expect {
	c := &v.Store.Cluster
	e := dcs.Expect{Failsafe: c.FailsafeVersion, History: c.HistoryVersion, Reserved: c.Reserved.Version, IgnoreInitialize: true}
	if c.Sync != nil {
		e.Sync = c.Sync.Version
	}
	return e
}

// sessionTooOld reports whether the session was not kept for half of its TTL: a key acquired with
// it would have little authority (safety 1.4). Where the proof lags behind, the acquire itself sees
// to it (dcs.Dated).
func sessionTooOld(now time.Time, v *state.View) bool {
	return v.Session.ID == "" || !v.Before(now, v.Session.Sent.Add(v.Session.TTL/2))
}

// handedOver reports whether the last leader released its key in order, for us, after its server
// had stopped: it names us in its member key, or an operator named us to it.
func handedOver(now time.Time, v *state.View) bool {
	f, last := v.Store.Cluster.Failover, v.Vacancy.Last
	if last == nil || last.Data.Role != dcs.RoleDemoted || state.FindMember(&v.Store.Cluster, last.Name) == nil {
		return false
	}
	if last.Data.TanistHeir == v.Self.Name { // also when it has said more of itself since
		return last.Data.State == dcs.StateStopping || last.Data.State == dcs.StateStopped
	}
	// "demoted" is what every former leader says; "stopping" beside it is written by a release
	// alone.
	return last.Data.State == dcs.StateStopping && v.RequestDue(now, f) && f.Leader != "" && f.Candidate == v.Self.Name && last.Name == f.Leader
}

// handedToUs reports whether it was handed over to us and we have everything: what the last leader
// said of its log last is here. Who has led in between, unseen, has reserved a timeline that we do
// not have.
func handedToUs(now time.Time, v *state.View) bool {
	self, known := state.LocalPosition(&v.Local)
	return handedOver(now, v) && known && lag(v) <= 0 && self.Timeline >= postgres.Timeline(v.Store.Cluster.Reserved.Timeline)
}

// looksForEnd reports whether it was handed over to us, and our log was not looked at since: its
// end has come in between.
func looksForEnd(now time.Time, v *state.View) bool {
	return handedOver(now, v) && !handedToUs(now, v) && !v.Local.Sent.After(v.Vacancy.Since)
}

// nextTimeline is the number that our promotion would take: above every number that a leader has
// reserved, or that anybody tells of.
func nextTimeline(v *state.View) postgres.Timeline {
	self, _ := state.LocalPosition(&v.Local)
	newest := max(self.Timeline, v.Newest, state.NewestTimeline(&v.Store.Cluster))
	for _, p := range v.Peers {
		newest = max(newest, p.Answer.Position.Timeline)
	}
	if v.IsPrimary() {
		return newest // no promotion follows; what is in use is reserved all the same
	}
	if v.StoreChanged() || v.SystemID() == "" {
		newest += gap(v) // what was reserved is forgotten
	}
	return newest + 1
}

// gap makes it unlikely that a promotion takes a number that was taken before in a store that has
// forgotten so, by somebody who is away now: each node skips some, in each store others, and more
// than were given away in any short time.
func gap(v *state.View) postgres.Timeline {
	h := fnv.New32a()
	_, _ = h.Write([]byte(v.Self.Name + "/" + v.Store.Cluster.StoreID))
	return postgres.Timeline(8 + h.Sum32()%32)
}

// lastPrimary is another member whose key says that it runs as primary.
func lastPrimary(v *state.View) *dcs.Member {
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Name != v.Self.Name && state.RunsAsPrimary(m) {
			return m
		}
	}
	return nil
}

// lag is how many bytes this node lacks of what the last leader had when it said so last; below
// zero: it has more. What an older timeline holds beyond the switch is on no way to the leader's
// log, however long it is.
func lag(v *state.View) int64 {
	self, _ := state.LocalPosition(&v.Local)
	shared := uint64(self.LSN)
	for _, h := range v.Store.Cluster.History {
		if self.Timeline != 0 && h.Timeline >= uint32(self.Timeline) {
			shared = min(shared, h.LSN)
		}
	}
	return int64(v.Store.Cluster.Status.Optime) - int64(shared)
}

// chosen reports whether an operator named this node as the candidate of a switchover or failover.
func chosen(now time.Time, v *state.View) bool {
	f := v.Store.Cluster.Failover
	return v.RequestDue(now, f) && f.Candidate == v.Self.Name
}

// acquire asks for the leader key as things stand.
func acquire(v *state.View) state.AcquireKey {
	m := Member(v)
	if v.IsStandby() && !v.Settings.StandbyCluster {
		m.Role = dcs.RolePromoted // it stands there before the server can write (safety 3.1)
	}
	return state.AcquireKey{Request: dcs.Acquire{Expect: expect(v), Member: m, Timeline: uint32(nextTimeline(v))}}
}

// newcomerTime is how long members of a store that knows nobody are given to announce themselves.
func newcomerTime(v *state.View) time.Duration { return min(v.Settings.RetryTimeout, 5*time.Second) }
