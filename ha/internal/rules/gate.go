package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// This file decides when a server may begin to accept writes. Its parts are the gate before the
// leader key, the waivers, the list of members that may still write, and the last check before a
// promotion. docs/internals/safety.md has the argument. docs/internals/safety/gate.md lists the
// possible writers and the waivers, and a test compares its tables with this file.

// requestKey is the verdict of a rule that wants the leader key. No other code builds that request.
func requestKey(text string, r dcs.Acquire) Verdict { return act(text, state.AcquireKey{Request: r}) }

// Gate gets the verdict of every rule. It lets a request for the leader key through only if each
// check passes or is waived, wherever the rule stands in the rulebook. checkOf finds a check.
func Gate(now time.Time, v *state.View, rule state.RuleID, d Verdict, checkOf func(state.RuleID) checkFunc) Verdict {
	if !slices.ContainsFunc(d.Do, func(a state.Action) bool { _, ok := a.(state.AcquireKey); return ok }) {
		return d
	}
	// The request of such a rule is built for its reason, and is not that of an election.
	for _, w := range waivers {
		if slices.Contains(w.rules, rule) && !w.holds(now, v) {
			return wait("refusing to request the leader key, as it is not true that %s", w.why).asFailure()
		}
	}
	for _, id := range allChecks {
		if waiverOf(now, v, rule, id) != "" {
			continue
		}
		objection := checkOf(id)(now, v)
		objection.parallel = false // a check that cannot act has not passed
		if ResolveVerdict(now, v, &objection, false) {
			if rule == "vacant.resume" { // the server starts as a standby, and an election follows
				return pass("this node could not take part in an election now")
			}
			return objection
		}
	}
	switch {
	case v.Store.Urgent:
		return act("checking whether the leader key is still free", state.LoadCluster{})
	case sessionTooOld(now, v):
		return act("renewing the session before acquiring the leader key", keepSession(now, v))
	}
	return d
}

// The checks of the gate. Each is also a rule of the section vacant.
var (
	// eligibility: this node has the cluster's data, may be the primary, and can be fenced.
	eligibility = vacantIDs("restored not-allowed unfit forbidden fence-refused watchdog")
	// noOtherWriter: the list of possible writers is empty.
	noOtherWriter = writerIDs()
	// hasCommits: no member that answers is writable, or has commits that this node is missing.
	// Without these checks no member is polled, and only the list of possible writers applies.
	hasCommits = vacantIDs("stopped-first newcomer left-behind replaying poll primary-alive own-position " +
		"receiving behind asynchronous timeline lagging undecided")
	allChecks = slices.Concat(eligibility, noOtherWriter, hasCommits)
)

// waiver lifts checks of the gate while its reason is true. A request without a waiver must pass
// every check.
type waiver struct {
	name   string
	holds  func(now time.Time, v *state.View) bool // evaluates why
	rules  []state.RuleID                          // whose requests it applies to; nil for all
	checks []state.RuleID
	why    string
}

// waivers are all ways to skip a check. A manual failover also ends those waits for a writer whose
// entries say so, and limits the wait of vacant.behind. Standby clusters and restores have
// exceptions inside vacant.behind, vacant.lagging and vacant.undecided.
var waivers = []waiver{
	{"handover", isHandoverComplete, nil, append(vacantIDs("promised failsafe-start"), hasCommits...),
		"the last leader has stopped and released the key for this node, which has all of its WAL"},
	{"failover", isFailoverCandidate, nil,
		vacantIDs("unfit stopped-first left-behind replaying asynchronous lagging undecided"),
		"an operator named this node as the candidate, and accepts the loss of commits"},
	{"running primary", isOpenPrimary, nil,
		vacantIDs("not-allowed unfit pause-lost not-founded unproven resumed " +
			"stopped-first newcomer left-behind receiving asynchronous lagging undecided"),
		"the server already accepts writes, and is stopped unless it gets the key"},
	{"new standby cluster", startsStandbyCluster, nil, vacantIDs("not-founded"),
		"a standby leader accepts no writes, and the former members may be its source"},
	{"restart", isLoneLastLeader, []state.RuleID{"vacant.resume"}, append(vacantIDs("unproven"), hasCommits...),
		"the DCS shows this node as the last leader and only member, and its shutdown as the end of the WAL"},
	{"upgrade", hasUpgradedData, []state.RuleID{"vacant.upgraded"},
		append(vacantIDs("unproven resumed"), hasCommits...),
		"the last leader was stopped for a major upgrade, and the DCS names this data directory"},
	{"bootstrap", hasBootstrapped, []state.RuleID{"found.acquire"},
		slices.Concat(eligibility, hasCommits,
			vacantIDs("not-in-failsafe store-changed pause-lost not-founded unproven resumed")),
		"this node holds /initialize, and creates a new cluster"},
	{"agent restart", hasKeyOfEarlierRun, []state.RuleID{"start.take-over"}, allChecks,
		"the key still exists and is provably this member's, so nobody was elected"},
	{"running lease", hasRunningLease, []state.RuleID{"failsafe.acquire", "wiped.acquire"}, allChecks,
		"this primary's leader lease is still valid, and the other members wait for it"},
	{"maintenance mode", isPausedPrimary, []state.RuleID{"paused.acquire"}, allChecks,
		"the server accepts writes with or without the key, until an operator stops it"},
}

// waiverOf says why a check does not apply to a rule's request. It is empty if the check applies.
func waiverOf(now time.Time, v *state.View, rule, check state.RuleID) string {
	for _, w := range waivers {
		if slices.Contains(w.checks, check) && (w.rules == nil || slices.Contains(w.rules, rule)) && w.holds(now, v) {
			return w.why
		}
	}
	return ""
}

// isOpenPrimary reports whether the server was found running as a primary that admits clients.
func isOpenPrimary(_ time.Time, v *state.View) bool { return v.IsPrimary() && !v.IsClosedToClients() }

// startsStandbyCluster reports whether standby_cluster comes from bootstrap.dcs, and the DCS is
// empty. A member of an existing cluster with a mistyped scope has a cached configuration.
func startsStandbyCluster(_ time.Time, v *state.View) bool {
	return v.Settings.StandbyCluster && v.Internal.CacheWasEmpty && v.Store.Cluster.Initialize == nil
}

func isLoneLastLeader(_ time.Time, v *state.View) bool {
	return v.IsVacant() && whyCannotResume(v) == ""
}

func hasUpgradedData(_ time.Time, v *state.View) bool { return v.IsVacant() && awaitsFirstStart(v) }

// hasBootstrapped reports whether this node has created a cluster that is still the only one.
func hasBootstrapped(_ time.Time, v *state.View) bool {
	return v.Initialize.Mine != nil && v.HasData() && v.Problem == "" && v.OtherLeader() == nil &&
		!v.StoreHasOtherCluster() && memberWithData(v) == nil
}

// hasKeyOfEarlierRun has the conditions of safety 1.6. A key from a backup proves nothing.
func hasKeyOfEarlierRun(_ time.Time, v *state.View) bool {
	return v.IsKeyFromEarlierRun() && !v.StoreChanged() &&
		v.HasData() && v.SystemID() != "" && v.SystemID() == v.LocalSystemID()
}

// hasRunningLease reports whether the members wait for this primary although its key is gone. They
// have promised that in failsafe mode, or they are all in this DCS and know that it has changed.
func hasRunningLease(now time.Time, v *state.View) bool {
	if v.LeadsByPromises(now) {
		return true
	}
	return v.HoldsKey() && v.HasAuthority(now) && v.MayWrite() && v.StoreChanged() && !v.StoreHasOtherCluster() &&
		(len(missingMembers(v)) == 0 || isFailoverCandidate(now, v))
}

func isPausedPrimary(now time.Time, v *state.View) bool {
	return v.IsPaused() && isOpenPrimary(now, v) && !v.StoreHasOtherCluster()
}

// writerRules are the list of possible writers: the members that may still accept writes although
// there is no leader key. It is empty after an ordinary expiry of the key, because the guard has
// stopped the last leader by then. Each row is one reason why that may not be true.
//
// An entry is released at its time until, or never if that is zero. It is also released when each
// of its members has answered a poll with a denial: it neither accepts writes nor is about to.
var writerRules = []writerRule{
	{"vacant.promised", vacantPromised},
	{"vacant.not-in-failsafe", vacantNotInFailsafe},
	{"vacant.failsafe-start", vacantFailsafeStart},
	{"vacant.lease-alive", vacantLeaseAlive},
	{"vacant.ended-early", vacantEndedEarly},
	{"vacant.store-changed", vacantStoreChanged},
	{"vacant.pause-lost", vacantPauseLost},
	{"vacant.not-founded", vacantNotFounded},
	{"vacant.unproven", vacantUnproven},
	{"vacant.resumed", vacantResumed},
}

type writerRule struct {
	id    state.RuleID
	entry func(now time.Time, v *state.View) writers
}

// vacantPromised waits for a leader that this node has accepted in failsafe mode. Within a ttl,
// that leader either acquires its key again or stops. A manual failover is refused if that leader
// has sent another failsafe request since: it is still acknowledging commits.
func vacantPromised(now time.Time, v *state.View) writers {
	p, f := &v.Failsafe.Promise, v.Store.Cluster.Failover
	if p.To == "" {
		return writers{}
	}
	w := writers{members: unknownLeader, until: p.Until,
		why: p.To + " was accepted as leader while DCS was not accessible: waiting for it to acquire the leader " +
			"key again"}
	if f != nil && f.Leader == "" && p.Until.After(v.RequestSeen.Add(v.LongestTTL(now))) {
		w.refusal = p.To + " is still the primary in failsafe mode; stop its agent first, or restore its access " +
			"to the DCS"
	}
	return w
}

// vacantNotInFailsafe waits for every member of /failsafe to report that it is not a primary, if
// this node is not listed there. A leader in failsafe mode asks only the listed members to stay out
// of elections, so this node would not know about that leader. A manual failover is refused
// meanwhile, unless it names each member that does not answer with --assume-stopped. That option is
// honored only while no member reports a leader in failsafe mode.
func vacantNotInFailsafe(now time.Time, v *state.View) writers {
	all := failsafeVoters(v)
	if !isUnlisted(all, v.Self.Name) {
		return writers{}
	}
	w := writers{members: failsafeMembers(v), since: v.Vacancy.Since, mayRestart: true}
	if !maps.Equal(all, v.Store.Cluster.Failsafe) {
		w.operator = true
		w.why = "this node was not in /failsafe when the DCS lost that key, and {member} may still be the primary " +
			"in failsafe mode (if there is no primary: tanistctl failover --candidate " + v.Self.Name + ")"
		return w
	}
	if isFailoverCandidate(now, v) {
		w.since, w.assumable = latest(w.since, v.RequestSeen), true
	}
	w.why = "this node is not in /failsafe, and " + w.whoMayLeadInFailsafeMode(v)
	if w.assumable && w.haveAllAnswered(v) && !wasReleasedForUs(now, v) {
		w.refusal = w.why
	}
	return w
}

// vacantFailsafeStart waits for W after the agent starts, or until every member of /failsafe
// reports that it is not a primary: the previous agent process may have accepted one of them.
func vacantFailsafeStart(now time.Time, v *state.View) writers {
	if len(v.Store.Cluster.Failsafe) == 0 {
		return writers{}
	}
	return writers{members: failsafeMembers(v), since: v.Self.Started, mayRestart: true,
		until: v.Self.Started.Add(v.LongestTTL(now)), assumable: isUnlisted(v.Store.Cluster.Failsafe, v.Self.Name),
		why: "this node may have accepted a leader in failsafe mode before this agent started, and {member} may " +
			"be that leader"}
}

// vacantLeaseAlive waits while another member's key shows a running primary, because the leader key
// may have been deleted without that member knowing it yet. The wait ends after W, or when that
// member reports that it does not accept writes (safety 3.1).
func vacantLeaseAlive(now time.Time, v *state.View) writers {
	return writers{members: otherPrimaries(v), since: v.Vacancy.Since, until: v.Vacancy.Since.Add(v.LongestTTL(now)),
		why: "the leader key is gone, but {member} may still be writable"}
}

// vacantEndedEarly waits for a leader that has not released its key, until that leader reports that
// it does not accept writes, or its last recorded renewal has expired. This is needed because
// Consul may invalidate the session of a partitioned leader early. If the session has expired
// normally, that renewal has already expired too (safety 3.9).
func vacantEndedEarly(now time.Time, v *state.View) writers {
	r := v.Store.Cluster.Renewal
	if r.Leader == "" || r.Leader == v.Self.Name {
		return writers{}
	}
	return writers{members: knownMember(v, r.Leader), since: v.Vacancy.Since,
		until: v.Internal.Renewal.At.Add(min(r.TTL, v.LongestTTL(now))),
		why:   "the leader key is gone, but the leader lease of {member} may not have expired"}
}

// vacantStoreChanged waits for W after the DCS was wiped, restored or replaced: it shows no leader,
// although the leader is still running. The wait ends early if all members report that they do not
// accept writes, unless there may have been a leader that this node does not know. The former
// leader itself waits without a time limit for the members that it knew, because they may be
// electing another one in the old DCS (safety 2.7).
func vacantStoreChanged(now time.Time, v *state.View) writers {
	c := &v.Changed
	w := writers{members: unknownLeader, since: c.Since, until: c.Since.Add(v.LongestTTL(now))}
	switch missing := missingMembers(v); {
	case !v.StoreChanged():
		return writers{}
	case v.Before(now, c.Since.Add(announceTimeout(v))):
		w.why = c.Why + ": waiting for other members to register in the DCS"
	case slices.Contains(c.Leaders, v.Self.Name) && len(missing) > 0 && !isFailoverCandidate(now, v):
		w.until = time.Time{}
		w.why = fmt.Sprintf("%s while this node was the leader: waiting for %s, for another leader, or for a "+
			"request to fail over to %s", c.Why, strings.Join(missing, ", "), v.Self.Name)
	case c.Blind:
		w.why = c.Why + ", and this node had lost contact with the DCS before that: the last leader may still be " +
			"running"
	case len(c.Leaders) == 0:
		w.why = c.Why + ": the last leader may still be running"
	default:
		w.members, w.why = oldAndNewMembers(v), c.Why+": {member} may be writable"
	}
	return w
}

// vacantPauseLost waits for all members that this node knows, if the DCS was wiped or restored in
// maintenance mode. Any of them may have led last, and has no guard then. So the wait ends only
// when each reports that it does not accept writes, or with a manual failover (safety 9.4).
func vacantPauseLost(_ time.Time, v *state.View) writers {
	if !v.HasLostPause() {
		return writers{}
	}
	return writers{members: possiblePausedLeaders(v), since: electionSince(v), operator: true,
		why: "the DCS was restored in maintenance mode, and {member} may still accept writes without a guard " +
			"(if PostgreSQL is down there: tanistctl failover --candidate " + v.Self.Name + ")"}
}

// vacantNotFounded waits for W if this node has data but the DCS has no /initialize: the DCS may
// have been wiped while a leader is still running. After W, the node keeps waiting while a former
// member runs without a member key here, because the cluster then uses another DCS. A manual
// failover ends that second wait (safety 2.7).
func vacantNotFounded(now time.Time, v *state.View) writers {
	w := writers{members: unknownLeader, until: v.Vacancy.Since.Add(v.LongestTTL(now))}
	switch {
	case v.SystemID() != "" || v.StoreChanged():
		return writers{}
	case v.Before(now, w.until) && v.Store.Cluster.Initialize != nil:
		w.why = "another node is bootstrapping the cluster " + v.Self.Scope + " again although this node has " +
			"data; waiting"
		return w
	case v.Before(now, w.until):
		w.why = "the DCS does not know the cluster, but this node has data: waiting in case a leader is still running"
	case whyMemberMayRunOutside(now, v) != "":
		w.until, w.operator, w.why = time.Time{}, true, whyMemberMayRunOutside(now, v)
	}
	w.search = outsideSearch(now, v)
	return w
}

// vacantUnproven refuses a failover in maintenance mode until the last leader has confirmed that it
// cannot accept writes. Nothing would stop its server, so the failover could cause split brain.
func vacantUnproven(now time.Time, v *state.View) writers {
	if v.Pause.Since.IsZero() {
		return writers{}
	}
	w := writers{members: lastLeader(now, v), since: v.Vacancy.Since,
		why: "{member} may still accept writes, and is not fenced in maintenance mode"}
	if v.Store.Cluster.Failover != nil && w.wereAllAsked(v) { // one answer settles a request
		w.refusal = "in maintenance mode nothing fences {member}, which has not confirmed that it cannot accept " +
			"writes; end maintenance mode to fail over"
	}
	return w
}

// vacantResumed waits for W after maintenance mode has ended, or until the last leader reports that
// it does not accept writes: that leader has no guard until it learns that the mode has ended.
func vacantResumed(now time.Time, v *state.View) writers {
	if v.Pause.Ended.IsZero() {
		return writers{}
	}
	return writers{members: lastLeader(now, v), since: electionSince(v), until: v.Pause.Ended.Add(v.LongestTTL(now)),
		why: "maintenance mode has just ended, and {member} may still accept writes"}
}

// check waits until the entry is released: by its deadline, by an operator if it allows that, or by
// the denial of each of its members. Where the entry allows it, --assume-stopped replaces a denial.
func (r writerRule) check(now time.Time, v *state.View) Verdict {
	w := r.entry(now, v)
	switch {
	case len(w.members) == 0:
		return pass("no member is suspected of accepting writes for this reason")
	case !w.until.IsZero() && !v.Before(now, w.until):
		return pass("every leader lease that this check waits for has expired")
	case w.operator && isFailoverCandidate(now, v):
		return pass("an operator named this node as the candidate")
	}
	name, polls := w.ask(now, v)
	if w.operator { // the failover ends the wait for all of them, so the operator has to check each
		name = strings.Join(w.awaited(now, v), " and ")
	}
	why, refusal := strings.ReplaceAll(w.why, "{member}", name), strings.ReplaceAll(w.refusal, "{member}", name)
	switch {
	case name == "":
		return pass("every possible former leader reports that it is not writable")
	case needsObservationAfterHandover(now, v):
		return act("the leader has handed over to us: checking whether this node has received all of its WAL",
			state.Observe{})
	case refusal != "":
		return refuseFailover(v, refusal)
	case len(polls) > 0:
		return act(why, polls...)
	}
	return wait("%s", why).until(w.until).asFailureIf(w.until.IsZero())
}

// noCommitsSince is when the list of possible writers became empty. Only WAL positions from that
// time on count as votes in synchronous mode.
func noCommitsSince(now time.Time, v *state.View) time.Time {
	since := v.Vacancy.Since
	for _, r := range writerRules {
		since = latest(since, r.entry(now, v).releasedAt(v))
	}
	return since
}

// harmlessTasks let no client write, unless they have AsPrimary. A bootstrap leaves its server
// closed to clients. Every other kind of task needs a leader lease and a guard.
var harmlessTasks = []postgres.TaskKind{
	postgres.TaskBootstrap, postgres.TaskClone, postgres.TaskStart, postgres.TaskStop, postgres.TaskFollow,
	postgres.TaskLineage, postgres.TaskRecover, postgres.TaskRewind, postgres.TaskWipe, postgres.TaskCheckpoint,
	postgres.TaskArchive, postgres.TaskReconnect, postgres.TaskEndSender, postgres.TaskSkipArchive,
	postgres.TaskMark, postgres.TaskCheckName, postgres.TaskFindMember, postgres.TaskSwitch, postgres.TaskUpgrade,
	postgres.TaskUnblockReplay, postgres.TaskUnlockCatalog, postgres.TaskFetchWAL, postgres.TaskSwitchWAL,
}

// WhyRefused says why an action must not begin, whichever rule has decided on it: it might let the
// server accept writes that nothing stops in time. The result is empty for all other actions.
func WhyRefused(now time.Time, v *state.View, a state.Action) string {
	if t, isTask := a.(state.RunTask); isTask && (t.Task.AsPrimary || !slices.Contains(harmlessTasks, t.Task.Kind)) {
		return whyMustNotWrite(now, v)
	}
	return ""
}

func whyMustNotWrite(now time.Time, v *state.View) string {
	switch {
	case !v.Pause.Since.IsZero(): // in maintenance mode, the operator decides
	case !v.Leads() || !v.HasAuthority(now):
		return "this node has no valid leader lease"
	case !v.IsGuarded(): // it is always true for a node that is configured as unfenced
		return "the guard is not armed"
	}
	return ""
}

func writerIDs() (ids []state.RuleID) {
	for _, r := range writerRules {
		ids = append(ids, r.id)
	}
	return ids
}
