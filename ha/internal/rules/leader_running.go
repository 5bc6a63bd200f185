package rules

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// runningLeaderRules apply to a leader whose server accepts writes.
var runningLeaderRules = []Rule{
	{"leader.request-failed", evenPaused, reportsFailure(leaderRequestFailed)},
	{"leader.request-odd", evenPaused, leaderRequestOdd},
	{"leader.request-poll", unlessPaused, leaderRequestPoll},
	{"leader.request-sync", unlessPaused, leaderRequestSync},
	{"leader.request", unlessPaused, leaderRequest},
	{"leader.config", evenPaused, inParallel(state.LaneStore, leaderConfig)},
	{"leader.resumed", unlessPaused, inParallel(state.LaneStore, leaderResumed)},
	{"leader.history", evenPaused, inParallel(state.LaneStore, leaderHistory)},
	{"leader.event", unlessPaused, inParallel(state.LaneStore, leaderEvent)},
	{"leader.checkpoint", evenPaused, leaderCheckpoint},
	{"leader.preparing", unlessPaused, leaderPreparing},
	{"leader.catch-up", evenPaused, leaderCatchUp},
	{"leader.request-wait", unlessPaused, leaderRequestWait},
	{"leader.failsafe", unlessPaused, leaderFailsafe},
	{"leader.no-sessions", unlessPaused, reportsFailure(leaderNoSessions)},
	{"leader.idle", evenPaused, leaderIdle},
}

// leaderRequestFailed clears a request that was tried and failed.
func leaderRequestFailed(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if f == nil || v.FailedRequest == 0 || f.Version != v.FailedRequest {
		return pass("no request has failed")
	}
	return act("the switchover failed: "+v.FailedWhy, state.ClearFailover{Version: f.Version, Why: v.FailedWhy})
}

// leaderRequestOdd clears a switchover or failover request that does not concern this leader, or
// names no eligible member. That includes the request that made this node the leader.
func leaderRequestOdd(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if f == nil || v.Store.Urgent {
		return pass("no switchover is requested")
	}
	text, why := whyRequestInvalid(now, v, f)
	if why == "" {
		return pass("the request is valid, or not due yet")
	}
	return act(text, state.ClearFailover{Version: f.Version, Why: why})
}

// leaderRequestPoll polls the candidates before the checkpoint, and again before the server is
// stopped for them.
func leaderRequestPoll(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if !v.RequestDue(now, f) || v.Store.Urgent || isPreparing(v, f) {
		return pass("no switchover is due, or its checkpoint runs")
	}
	var polls []state.Action
	waiting, disconnected := "", disconnectedCandidate(now, v, f)
	awaited := awaitedCandidates(now, v, f)
	for _, m := range requestCandidates(v, f.Candidate) {
		p, maxAge := v.Peers[m.Name], maxCandidateReplyAge
		switch {
		case isBeingAsked(v, m.Name):
			waiting = m.Name
		case isReplyStaleAfterSyncJoin(now, v, f, &m), p.At.Before(preparedAt(v, f)),
			p.AskedAt.Before(v.RequestSeen) && whyCannotTakeOver(now, v, f, &m) != "":
			// A reply from before the request, such as one from the election that made us leader,
			// must not refuse the request.
			maxAge = 0
		case m.Name == disconnected || awaited[m.Name] != "":
			maxAge = state.RetryInterval
		}
		polls = append(polls, ask(now, v, &m, time.Time{}, maxAge)...)
	}
	switch {
	case len(polls) > 0:
		return act("a switchover is requested: asking the candidates", polls...)
	case len(awaited) > 0:
		return pass("waiting for a candidate")
	case waiting != "":
		if good, _ := goodCandidate(now, v, f); good == "" {
			return wait("a switchover is requested: waiting for %s to answer", waiting)
		}
	}
	if disconnected != "" {
		end := requestDueSince(v, f).Add(v.Settings.HandoverTimeout)
		return wait("a switchover is requested: waiting for %s to stream again", disconnected).until(end)
	}
	return pass("the candidates have answered")
}

// leaderRequestSync delays a switchover until its named candidate is a synchronous standby. The
// request is cleared if the candidate cannot become one, or has not become one within twice
// handover_timeout.
func leaderRequestSync(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if !v.RequestDue(now, f) || v.Store.Urgent || !v.IsPrimary() || isPreparing(v, f) {
		return pass("no switchover is due, or its checkpoint runs")
	}
	m := v.AsynchronousCandidate(f)
	if m == nil {
		return pass("no asynchronous standby is named")
	}
	if len(awaitedCandidates(now, v, f)) > 0 {
		return pass("waiting for the candidate")
	}
	why, end := "is not known to stream: "+whyNoSQL(v), candidateDeadline(v, f)
	if sql := v.Local.Obs.SQL; sql != nil {
		why = v.SyncJoinProblem(m, sql)
	}
	hopeless := state.SyncMember(&v.Settings.Sync, m).Never || !v.Peers[m.Name].Answer.Reachable
	if !hopeless && v.Before(now, end) {
		return wait("a switchover is requested: making %s a synchronous standby first", m.Name).until(end)
	}
	if why == "" {
		why = "has not caught up in time"
	}
	why = fmt.Sprintf("candidate name does not match with sync_standby: %s cannot become one, as it %s; "+
		"name one of the synchronous standbys that tanistctl list shows", m.Name, why)
	return act("clearing the request: "+why, state.ClearFailover{Version: f.Version, Why: why})
}

// leaderRequest runs a checkpoint and then stops the server to hand over, if a candidate is
// suitable; otherwise the request is cleared. It waits while the DCS is unreachable.
func leaderRequest(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if !v.RequestDue(now, f) || v.Store.Urgent || !v.IsPrimary() || isPreparing(v, f) {
		return pass("no switchover is due, or its checkpoint runs")
	}
	if v.Store.Problem != "" || v.IsKeyUnconfirmed() {
		return pass("the leader key cannot be handed over without the DCS")
	}
	good, why := goodCandidate(now, v, f)
	if good == "" || len(awaitedCandidates(now, v, f)) > 0 {
		return refuseUnlessAwaited(now, v, f, why)
	}
	// A member that has just come back enters /failsafe with the next renewal. Outside it, it
	// could not take the key until our server had started again.
	for name := range failsafeKeyUpdate(v) {
		if _, listed := v.FailsafeMembers()[name]; !listed {
			return act("a switchover is requested: adding new members to /failsafe first", renewAction(now, v))
		}
	}
	if d := prepareStop(now, v, requestPreparation(now, v, f)); d.matched {
		return d
	}
	if !v.Before(now, v.Store.At.Add(maxStoreSilence)) {
		return act("a switchover is requested: checking whether the DCS is reachable", state.LoadCluster{})
	}
	return preparedStop(v, "switchover: demote, to hand over to "+good,
		handOverStop(now, v, f.Candidate), state.WhySwitchover)
}

// leaderRequestWait waits for a switchover candidate that is not ready yet, for example just after
// a change of leader: it is starting, is still on the previous timeline, or its member key is out
// of date. The request is cleared if that lasts for twice handover_timeout. For a candidate with
// more than 16 MB of WAL to replay, the leader waits as long as that backlog shrinks. The leader's
// other work continues, because the candidate may depend on it, such as the checkpoint after a
// promotion. Each candidate must also complete a new test write to its disks.
func leaderRequestWait(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	if !v.RequestDue(now, f) {
		return pass("no switchover is due")
	}
	awaited := awaitedCandidates(now, v, f)
	if len(awaited) == 0 {
		return pass("not waiting for a candidate")
	}
	name := slices.Min(slices.Collect(maps.Keys(awaited)))
	return wait("a switchover is requested: waiting for %s, which %s",
		name, awaited[name]).until(candidateDeadline(v, f))
}

// leaderConfig writes the dynamic configuration if it is missing: bootstrap.dcs for a new cluster,
// otherwise the configuration that was in effect.
func leaderConfig(now time.Time, v *state.View) Verdict {
	if v.Store.Cluster.Config != nil || v.ConfigRaw == nil || v.Store.Urgent {
		return pass("/config exists, or cannot be written now")
	}
	return act("/config is missing", state.WriteConfig{Prev: 0, Raw: v.ConfigRaw})
}

// leaderResumed removes the end time of a pause that is over. Resuming with Patroni's tools leaves
// it behind, and the next pause would end immediately.
func leaderResumed(_ time.Time, v *state.View) Verdict {
	switch c := v.Store.Cluster.Config; {
	case v.Settings.Paused || v.Settings.PausedUntil.IsZero():
		return pass("no end time is left over from an earlier pause")
	case c == nil || v.Store.Urgent:
		return pass("the dynamic configuration has to be read first")
	case !storeHasPause(v):
		return pass("the end time of the pause comes from the embedding program, not from the dynamic configuration")
	}
	return act("maintenance mode was ended early: removing its end time so that it does not apply to the next pause",
		resumeConfigWrite(v))
}

// leaderHistory publishes the list of timeline switches after a promotion. It does not wait for the
// checkpoint, which may take minutes: without the list, an election cannot tell how far a member on
// an older timeline lags.
func leaderHistory(now time.Time, v *state.View) Verdict {
	switches, known := primaryHistory(v)
	if !known || v.Store.Urgent {
		return pass("the timeline history is not known yet, or the DCS has to be read first")
	}
	if n := v.Settings.MaxTimelinesHistory; n > 0 {
		switches = switches[max(len(switches)-n, 0):]
	}
	if listsSwitches(v.Store.Cluster.History, switches, v.Self.Name) {
		return pass("/history is up to date")
	}
	return act("/history lacks the newest timeline",
		state.WriteHistory{Leader: v.Lease.Leader, History: timelineHistory(now, v, switches)})
}

// listsSwitches reports whether h has exactly these switches, and names the leader after the last.
// It allocates nothing, as each pass of the rules calls it.
func listsSwitches(h dcs.History, switches postgres.History, leader string) bool {
	isSame := func(l dcs.HistoryLine, s postgres.Switch) bool {
		return l.Timeline == uint32(s.Parent) && l.LSN == uint64(s.LSN) && l.Reason == s.Reason
	}
	return slices.EqualFunc(h, switches, isSame) && (len(h) == 0 || h[len(h)-1].Leader == leader)
}

// leaderEvent records in the DCS how this node became leader, so that the reason is still known
// after this node is gone.
func leaderEvent(now time.Time, v *state.View) Verdict {
	if v.Succession.Asked.IsZero() || !v.IsPrimary() || !IsAcceptingWrites(v) || v.Store.Urgent {
		return pass("the change of leader is recorded, or there is none to record yet")
	}
	if v.Local.Obs.SQL == nil {
		return pass("the timeline is not known while the server rejects the agent's connections")
	}
	if s := &v.Succession; s.Silent && isBeingAsked(v, s.Former) {
		return pass("waiting for the former leader's status, which is part of the cause")
	}
	return act("recording the change of leader in the DCS",
		state.WriteEvent{Leader: v.Lease.Leader, Known: v.Store.Cluster.Events, Event: leaderChangeEvent(now, v)})
}

// primaryHistory lists the switches that led to the timeline of our primary.
func primaryHistory(v *state.View) (switches postgres.History, known bool) {
	switch o := &v.Local.Obs; {
	case !v.IsPrimary() || o.Control == nil:
		return nil, false
	case o.Target != nil && o.Target.Timeline == o.Control.MinRecoveryTimeline:
		// An observation reads the files first, so a promotion may have ended before its query.
		isOutdated := o.SQL != nil && o.SQL.Timeline > o.Target.Timeline
		return o.Target.History, len(o.Target.History) > 0 && !isOutdated
	default:
		return o.History, !needsPromotionCheckpoint(v)
	}
}

// timelineHistory is what /history should hold: the switches that led to our timeline, with their
// times and leaders where known.
func timelineHistory(now time.Time, v *state.View, switches postgres.History) dcs.History {
	var h dcs.History
	old := map[[2]uint64]dcs.HistoryLine{}
	for _, l := range v.Store.Cluster.History {
		old[[2]uint64{uint64(l.Timeline), l.LSN}] = l
	}
	for i, s := range switches {
		l := dcs.HistoryLine{Timeline: uint32(s.Parent), LSN: uint64(s.LSN), Reason: s.Reason}
		if o, ok := old[[2]uint64{uint64(l.Timeline), l.LSN}]; ok {
			l.Timestamp, l.Leader = o.Timestamp, o.Leader
		}
		// The same line may name a member that was promoted at the same position, and lost at once.
		if l.Leader != v.Self.Name && i == len(switches)-1 {
			l.Timestamp, l.Leader = now.UTC().Format("2006-01-02T15:04:05.000000+00:00"), v.Self.Name
		}
		h = append(h, l)
	}
	return h
}

// leaderCheckpoint runs a checkpoint after a promotion, so that pg_control shows the new timeline.
// Members that have to rewind wait for it. All other rules run meanwhile.
func leaderCheckpoint(now time.Time, v *state.View) Verdict {
	switch c := &v.Internal.Checkpoint; {
	case !needsPromotionCheckpoint(v):
		return pass("the control file shows our timeline")
	case c.ID != 0:
		return pass("a checkpoint is in progress")
	case v.Local.Sent.Before(c.Ended) || v.Before(now, c.Ended.Add(time.Second)):
		return pass("a checkpoint was made a moment ago")
	case c.Fault != nil:
		return act("checkpoint after promotion; the last one failed: "+c.Fault.Text, state.RunCheckpoint{}).asFailure()
	}
	return act("checkpoint after promotion", state.RunCheckpoint{})
}

// leaderPreparing is the state of a leader during the checkpoint before a switchover or a restart.
func leaderPreparing(now time.Time, v *state.View) Verdict {
	switch f := v.Store.Cluster.Failover; {
	case isPreparing(v, f):
		return prepareStop(now, v, requestPreparation(now, v, f))
	case v.Internal.Checkpoint.ID != 0 && v.Internal.Checkpoint.Action.BeforeStop && hasOrder(v, state.OrderRestart):
		return prepareStop(now, v, preparation{why: "a restart is requested"})
	}
	return pass("no stop is being prepared")
}

// leaderCatchUp keeps a primary rejecting client connections after a crash, until a synchronous
// standby has all of its WAL. Only an operator can make it accept clients without such a standby.
func leaderCatchUp(now time.Time, v *state.View) Verdict {
	const closed = "the server crashed, and rejects client connections until the synchronous standbys have all its WAL"
	voters := cmp.Or(v.SyncKey().Voters.String(), "there is none yet")
	switch {
	case v.Local.Held.IsZero():
		return pass("the server accepts client connections")
	case v.Before(now, v.CatchUpDeadline()):
		return wait("%s: %s", closed, voters).until(v.CatchUpDeadline())
	}
	return wait("%s: %s (%s)", closed, voters, report.ClosedServerHint(v))
}

// leaderFailsafe is the state of a leader that all members have accepted in failsafe mode while the
// DCS is unreachable.
func leaderFailsafe(now time.Time, v *state.View) Verdict {
	if !v.Lease.Auth.ByFailsafe || !v.IsKeyUnconfirmed() {
		return pass("our leader lease comes from the leader key, not from failsafe mode")
	}
	return wait("continue to run as a leader because failsafe mode is enabled and all members are accessible")
}

// leaderNoSessions explains why a primary keeps running although new connections fail.
func leaderNoSessions(now time.Time, v *state.View) Verdict {
	const text = "new connections fail, and the server keeps running for existing sessions: "
	a := v.NewSessionsProblem()
	switch {
	case a == nil:
		return pass("new connections succeed")
	case a.Kind != postgres.SessionsFail:
		return wait(text + "the cause may be the load, which would move to any new leader")
	case !mayStopAgain(now, v, a.Kind):
		return wait(text + "this member has already handed over for the same problem (hint: tanistctl restart)")
	case !v.Pause.Since.IsZero():
		return wait(text + "the cluster is in maintenance mode")
	case lastingHealthProblem(now, v) == nil:
		return wait(text + "the failure may be temporary").until(v.Local.Incapable.Add(healthGracePeriod(v, a)))
	}
	return wait(text + "no eligible standby reports that it accepts connections (hint: tanistctl restart)")
}

// leaderIdle is the normal state of a leader.
func leaderIdle(now time.Time, v *state.View) Verdict {
	return wait("no action. I am (%s), the leader with the lock", v.Self.Name)
}
