package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

const (
	// longRecovery is the amount of WAL from which a crash recovery is worth a change of leader.
	longRecovery = 64 << 20
	// replayAdvantage is how many times less than that recovery a successor must have to replay.
	replayAdvantage = 4
	// crashSuccessorTimeout is how long the search for a successor may delay the recovery.
	crashSuccessorTimeout = 2 * time.Second
)

// handOverCrashed looks for a successor, and begins the hand-over. swept is when the last process
// of the server had ended.
func handOverCrashed(now time.Time, v *state.View, swept time.Time, crash *postgres.Crash) Verdict {
	why := fmt.Sprintf("PostgreSQL crashed, and its recovery would replay at least %d MB of WAL", crash.Replay>>20)
	if !v.Before(now, crashSearchEnd(v, swept)) {
		return pass("no standby has reported all WAL in time")
	}
	if v.Store.Sent.Before(swept) {
		return act(why+": reading the current members", state.LoadCluster{})
	}
	s := searchCrashSuccessor(now, v, swept, crash)
	switch {
	case s.best != "" && (!s.isOpen || !v.Before(now, swept.Add(higherPriorityReplyTimeout))):
		// The task proves once more that no process is left, and reports the end of the WAL.
		stop := postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate, Leftovers: true}
		stop.Heirs = []string{s.best}
		return act(why+": handing over to "+s.best+", which has all of it",
			state.RunTask{Task: stop, Why: state.WhySwitchover, Ailment: why, Successor: s.best})
	case s.fetcher != nil && (!s.isOpen || !v.Before(now, swept.Add(higherPriorityReplyTimeout))):
		return act(why+": letting "+s.fetcher.Name+" fetch the WAL that it is missing",
			state.OfferWAL{Member: *s.fetcher, End: crash.End})
	case len(s.polls) > 0:
		return act(why+": asking whether a standby has all of it", s.polls...)
	case s.isOpen:
		return wait("%s: waiting briefly for a standby that has all of it", why)
	}
	return pass(why + ", but no standby can take over without data loss")
}

// whyRecoversInPlace says why no successor is looked for after a crash. It is empty if one is.
func whyRecoversInPlace(now time.Time, v *state.View) string {
	l := v.LastTask
	switch {
	case v.IsRunning() || v.Local.Unswept || l == nil || l.Why != state.WhyCrash || l.Outcome.Crash == nil:
		return "no primary has just crashed"
	case l.Outcome.Crash.Replay < longRecovery:
		return fmt.Sprintf("there is less than %d MB of WAL to replay", longRecovery>>20)
	case v.Lease.Late || v.Local.Obs.Standby || v.Internal.Data.Replaced != "":
		return "this data directory may not have the cluster's newest data"
	case v.Store.Problem != "":
		return "the leader key cannot be released"
	case v.Order != nil || v.RequestDue(now, v.Store.Cluster.Failover):
		return "an operator's request needs the server"
	case !isRewindable(v):
		return "this member could not rejoin by pg_rewind"
	case !v.Settings.Sync.On() && len(v.SyncWish().Own.Names) > 0:
		return "with the user's own synchronous_standby_names, commits on the successor might wait for this member"
	}
	return ""
}

// explainRecoveryInPlace says why a primary that has just crashed is not handed over, as a suffix
// for the reason of its start.
func explainRecoveryInPlace(now time.Time, v *state.View) string {
	const prefix = "; no handover: "
	l := v.LastTask
	switch why := whyRecoversInPlace(now, v); {
	case l == nil || l.Task.Kind != postgres.TaskStop || l.Why != state.WhyCrash:
		return ""
	case l.Outcome.Crash == nil:
		return prefix + "its WAL could not be measured, or it crashed during recovery or just after its promotion"
	case why != "":
		return prefix + why
	}
	s := searchCrashSuccessor(now, v, l.At, l.Outcome.Crash)
	if s.best != "" || s.fetcher != nil {
		return prefix + "no standby has reported all WAL in time"
	}
	return prefix + cmp.Or(strings.Join(s.obstacles, "; "), "there is no standby")
}

// crashSearchEnd is when the server recovers in place. A fetch of WAL extends the search until its
// result is known.
func crashSearchEnd(v *state.View, swept time.Time) time.Time {
	end := swept.Add(crashSuccessorTimeout)
	for name, p := range v.Peers {
		switch {
		case !wasOfferedWAL(v, name, swept) || p.Sent.After(p.Internal.Offered):
		case p.Asking != 0:
			end = latest(end, p.Internal.Offered.Add(fetchTimeout(v)))
		case p.Answer.Reachable: // in strict mode a third member may have to be asked again
			end = latest(end, p.At.Add(2*higherPriorityReplyTimeout))
		}
	}
	return end
}

// hasOfferedWAL reports whether a standby was offered our WAL since the sweep. Only one is: WAL
// that has crashed the primary may crash a standby too.
func hasOfferedWAL(v *state.View, swept time.Time) bool {
	for name := range v.Peers {
		if wasOfferedWAL(v, name, swept) {
			return true
		}
	}
	return false
}

// successorSearch summarizes the standbys' answers after a crash.
type successorSearch struct {
	best    string      // of those that can take over without a loss
	fetcher *dcs.Member // the best of those that could, if they fetched the rest of the WAL
	isOpen  bool        // another one may still turn out to
	polls   []state.Action

	obstacles []string // why the other members cannot, for the log
}

func (s *successorSearch) reject(m *dcs.Member, why string) {
	s.obstacles = append(s.obstacles, m.Name+" "+why)
}

// await keeps the search open for a member.
func (s *successorSearch) await(m *dcs.Member, why string, polls []state.Action) {
	s.reject(m, why)
	s.isOpen, s.polls = true, append(s.polls, polls...)
}

// searchCrashSuccessor counts only answers from after the sweep. A standby that still streams may
// not have flushed all that it was sent, and is asked again.
func searchCrashSuccessor(now time.Time, v *state.View, swept time.Time, crash *postgres.Crash) (s successorSearch) {
	const noFinalPosition = "has not reported its final WAL position in time"
	mode := &v.Settings.Sync
	isStrict := mode.On() && mode.Strict
	hasReplayedAll := func(m dcs.Member) bool {
		a := v.Peers[m.Name].Answer
		return takeover.Backlog(&a) == 0
	}
	holders, unheard := holdersOfUnfinished(v, swept, crash)
	if len(unheard) > 0 {
		s.await(&unheard[0], noFinalPosition, askAgain(now, v, unheard, swept))
		return s
	}
	for _, m := range v.Store.Cluster.Members {
		mayLead := v.ElectionCandidate(&m, nil).Barred() == "" && isHandoverCandidate(v, m.Name)
		a, isFresh := v.Peers[m.Name].Answer, hasAnswer(v, m.Name, swept)
		lacksWAL, isOffered := a.Position.LSN < crash.End.LSN, wasOfferedWAL(v, m.Name, swept)
		switch obstacle := whyCannotReplaceCrashed(now, v, &m, crash); {
		case m.Name == v.Self.Name:
		case !mayLead && (!isStrict || !maySync(v, &m)):
			s.reject(&m, "is not eligible for promotion")
		case isOffered && isBeingAsked(v, m.Name):
			s.await(&m, "has not fetched the missing WAL in time", nil)
		case !isFresh || lacksWAL && mayStillReceive(v, &m, swept):
			s.await(&m, noFinalPosition, ask(now, v, &m, swept, state.RetryInterval))
		case !mayLead:
			s.reject(&m, "is not eligible for promotion")
		case obstacle != "":
			s.reject(&m, obstacle)
		case slices.ContainsFunc(holders, func(name string) bool { return name != m.Name }):
			s.reject(&m, "could not be followed by a standby that has part of an unfinished WAL record")
		case lacksWAL && (hasOfferedWAL(v, swept) || !canFetchWAL(&m) || a.ReplayHeld || !a.NotStreaming):
			s.reject(&m, "is missing WAL, and could not fetch it")
		case isStrict && !slices.ContainsFunc(confirmers(v, m.Name, swept, crash), hasReplayedAll):
			s.reject(&m, "would have no synchronous standby in strict mode")
			busy := confirmers(v, m.Name, swept, crash)
			s.isOpen, s.polls = s.isOpen || len(busy) > 0, append(s.polls, askAgain(now, v, busy, swept)...)
		case lacksWAL:
			if s.fetcher == nil || v.IsBetterSuccessor(m.Name, s.fetcher.Name) {
				s.fetcher = &m
			}
		case s.best == "" || v.IsBetterSuccessor(m.Name, s.best):
			s.best = m.Name
		}
	}
	return s
}

// mayStillReceive reports whether more WAL may have reached a standby since its answer. A cascaded
// standby goes on streaming after our crash, but gets no more than its upstream has.
func mayStillReceive(v *state.View, m *dcs.Member, since time.Time) bool {
	a := v.Peers[m.Name].Answer
	if !a.InRecovery || a.NotStreaming {
		return false
	}
	return !slices.ContainsFunc(v.IntermediateStandbys(m.Name, state.ReplicateFrom(m)), func(up *dcs.Member) bool {
		theirs := v.Peers[up.Name].Answer
		return hasAnswer(v, up.Name, since) && theirs.NotStreaming && theirs.Position == a.Position
	})
}

func askAgain(now time.Time, v *state.View, members []dcs.Member, swept time.Time) (polls []state.Action) {
	for _, m := range members {
		polls = append(polls, ask(now, v, &m, swept, state.RetryInterval)...)
	}
	return polls
}

// holdersOfUnfinished lists, in synchronous mode, the standbys that have or may have the first
// pages of an unfinished last record, and those that have yet to say. Only the successor may have
// them. Another standby would wait for the rest of the record until the next timeline has grown as
// far, and meanwhile confirm no commits, or commits that its promotion would not replay.
func holdersOfUnfinished(
	v *state.View, swept time.Time, crash *postgres.Crash,
) (holders []string, unheard []dcs.Member) {
	if !crash.Unfinished || !v.Settings.Sync.On() {
		return nil, nil
	}
	for _, m := range v.Store.Cluster.Members {
		switch a := v.Peers[m.Name].Answer; {
		case !maySync(v, &m) || wasOfferedWAL(v, m.Name, swept) && isBeingAsked(v, m.Name):
		case !hasAnswer(v, m.Name, swept) || mayStillReceive(v, &m, swept):
			unheard = append(unheard, m)
		case a.Position.LSN == 0 || a.LowerBound || a.Position.LSN > crash.End.LSN:
			holders = append(holders, m.Name)
		}
	}
	return holders, unheard
}

// whyCannotReplaceCrashed is empty if a member, once it has all of our WAL, has all which a
// recovery would bring back, and would accept writes sooner. The text follows the member's name.
func whyCannotReplaceCrashed(now time.Time, v *state.View, m *dcs.Member, crash *postgres.Crash) string {
	a, terms := v.Peers[m.Name].Answer, v.RequestTerms(&dcs.Failover{Leader: v.Self.Name})
	ofMembers := state.KeptMemberSlots(now, v)
	lost := slices.IndexFunc(crash.Slots, func(slot string) bool {
		return !slices.Contains(ofMembers, slot) && !v.IsPermanentPhysicalSlot(slot) &&
			!slices.Contains(a.LogicalSlots, slot)
	})
	toReplay := takeover.Backlog(&a) + uint64(max(a.Position.LSN, crash.End.LSN)-a.Position.LSN)
	_, handicap := v.Handicap(m.Name)
	switch objection := terms.Objection(m, &a); {
	case objection.Stands():
		return objection.Text
	case a.Position.Timeline != crash.End.Timeline || a.Position.LSN == 0:
		return fmt.Sprintf("reports no WAL position on timeline %d", crash.End.Timeline)
	case handicap != "": // a recovery ends by itself, but that defect would stay
		return handicap
	case lost >= 0:
		return "lacks the replication slot " + crash.Slots[lost]
	case toReplay > crash.Replay/replayAdvantage:
		return fmt.Sprintf("has %d MB of WAL to replay itself", toReplay>>20)
	}
	return ""
}

// maySync reports whether another member's key lets it be a synchronous standby.
func maySync(v *state.View, m *dcs.Member) bool {
	return m.Name != v.Self.Name && takeover.IsRunning(m) && !state.SyncMember(&v.Settings.Sync, m).Never
}

// confirmers are the third members that have answered that they are near the end of our WAL. In
// strict mode the successor's commits need one, or they wait for our recovery and rewind. It
// streams from the successor only when it has replayed all that it has.
func confirmers(v *state.View, successor string, swept time.Time, crash *postgres.Crash) []dcs.Member {
	site := v.Store.Cluster.Member(successor).Data.Site
	return slices.DeleteFunc(slices.Clone(v.Store.Cluster.Members), func(m dcs.Member) bool {
		a := v.Peers[m.Name].Answer
		isNear := a.Position.Timeline == crash.End.Timeline &&
			int64(crash.End.LSN)-int64(a.Position.LSN) <= v.Settings.MaximumLagOnFailover
		return m.Name == successor || !maySync(v, &m) || !v.Settings.Sync.Permits(site, m.Data.Site) ||
			!hasAnswer(v, m.Name, swept) || !isNear || a.ReplayHeld
	})
}
