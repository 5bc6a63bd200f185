package rules

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// syncRules ensure that commits are on synchronous standbys before they are acknowledged, and that
// /sync says which (docs/safety.md).
var syncRules = []Rule{
	{"sync.promote", beside(state.LaneStore, syncPromote)},
	{"sync.old-sender", beside(state.LanePostgres, syncOldSender)},
	{"sync.keep", beside(state.LaneStore, syncKeep)},
	{"sync.look", beside(state.LaneObserve, syncLook)},
	{"sync.open", syncOpen},
	{"sync.prompt", beside(state.LanePeer, syncPrompt)},
}

func syncNow(_ time.Time, v *state.View) (bool, string) {
	return v.HoldsKey() && (v.Settings.Sync.On() || v.Sync.Managed || v.Store.Cluster.Sync != nil || v.Local.Obs.Held), "we do not lead, or replication is asynchronous"
}

// syncPromote sets up synchronous replication before a new leader accepts writes: /sync and
// synchronous_standby_names name the candidates for the next election.
func syncPromote(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() || !v.IsStandby() || leaderLate(now, v).matched {
		return pass("the server is a primary, does not answer, or is not certain to lead")
	}
	if v.Store.Urgent {
		return act("reading /sync", state.LoadCluster{})
	}
	return prepared(v)
}

// prepared is the next step before a promotion; it passes when nothing is left to do.
func prepared(v *state.View) Verdict {
	s := syncState(v)
	key, names := synchronous.BeforePromotion(s.Key, v.Self.Name, v.SyncTarget())
	switch {
	case !key.Equal(s.Key) && key.Leader == "":
		return syncStep(v, synchronous.Step{Do: synchronous.DeleteKey, Why: "replication is asynchronous from now on"})
	case !key.Equal(s.Key):
		return syncStep(v, synchronous.Step{Do: synchronous.WriteKey, Key: key, Why: v.Self.Name + " is about to lead"})
	case v.Settings.Sync.On() && (!v.Sync.Managed || v.Sync.Value != serverNames(v, names)):
		why := fmt.Sprintf("synchronous standbys after the promotion: %d of %s",
			names.Num, synchronous.NamesOf(names.Names...))
		if names.Num == 0 {
			why = "commits after the promotion are asynchronous until a standby streams"
		}
		return syncStep(v, synchronous.Step{Do: synchronous.SetNames, Names: names, Why: why})
	}
	return pass("/sync and synchronous_standby_names are as the next leader needs them")
}

// unprepared says why a server must not be promoted yet in synchronous mode; "": it may.
func unprepared(v *state.View) string {
	switch {
	case !v.Settings.Sync.On() && v.SyncKey().Leader != "":
		return "/sync still promises synchronous replication"
	case !v.Settings.Sync.On():
		return ""
	case prepared(v).matched:
		return "/sync, or synchronous_standby_names, is not ready"
	case v.SyncPhase() != state.SyncInForce && v.Configured.Problem != "":
		return "cannot set synchronous_standby_names: " + v.Configured.Problem
	case v.Sync.Value == "" && v.IsStandby() && v.Local.Obs.SQL.SynchronousStandbyNames == "":
		return "" // /sync promises nothing yet, and no commit will wait
	case v.SyncPhase() != state.SyncInForce:
		return "the server is about to apply synchronous_standby_names"
	}
	return ""
}

// preparedBy is until when a promotion waits for synchronous replication: W after the leader key
// was taken, or after the last step of the preparation. The leader of a standby cluster may have
// held the key for days.
func preparedBy(now time.Time, v *state.View) time.Time {
	since := v.Lease.Since
	for _, step := range []time.Time{v.Sync.Told, v.Local.Started, v.Store.Outage.To} {
		if step.After(since) {
			since = step
		}
	}
	if prepared(v).matched && v.Store.WriteFailed.IsZero() {
		since = now
	}
	return since.Add(v.LongestTTL(now))
}

// syncKeep takes the next step while the server accepts writes: standbys have come or gone, or the
// settings have changed.
func syncKeep(now time.Time, v *state.View) Verdict {
	if !v.IsPrimary() || !settled(v) || v.Local.Stale {
		return pass("the server is not a primary, or must be checked first")
	}
	if names := returning(now, v); len(names) > 0 {
		return pass("the server was just started, and " + names.String() + " may come back in a moment")
	}
	if name := reconnecting(now, v); name != "" {
		return pass(name + " is about to reconnect")
	}
	d := syncStep(v, synchronous.Next(syncState(v), v.SyncTarget()))
	if d.matched && v.Store.Urgent {
		return act("reading /sync", state.LoadCluster{})
	}
	return d
}

// syncLook observes the server often while standbys have to catch up, and once a second at other
// times: commits wait for a standby that has gone until it is noticed.
func syncLook(now time.Time, v *state.View) Verdict {
	if !v.Settings.Sync.On() || v.Before(now, v.Local.Sent.Add(syncPause(v))) {
		return pass("checked a moment ago")
	}
	return act("do the synchronous standbys stream?", state.Observe{})
}

// syncPause is the time between two of these observations. Clients may be waiting, so it is short
// at first, and grows with the wait.
func syncPause(v *state.View) time.Duration {
	since := v.Sync.Told
	for _, kind := range []postgres.TaskKind{postgres.TaskStart, postgres.TaskPromote} {
		if l := v.LastResult(kind); l != nil && l.At.After(since) {
			since = l.At
		}
	}
	pause := max(v.Local.Sent.Sub(since)/8, awaitPause)
	applying := v.SyncPhase().IsApplying()
	if pause < time.Second && (applying || v.Local.Obs.Held || v.IsPrimary() && synchronous.Next(syncState(v), v.SyncTarget()).Do == synchronous.Wait) {
		return pause
	}
	return time.Second
}

// syncOpen opens a crashed server to clients once the synchronous standbys have all its WAL.
// Otherwise a client could read a row that the next crash loses.
func syncOpen(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Local.Obs.Held || !v.IsPrimary():
		return pass("no server is kept closed")
	case !v.Settings.Sync.On():
		return act("synchronous mode was switched off: opening the server to clients", state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: state.WhyCrash})
	case !caughtUp(v):
		return pass("the synchronous standbys have not caught up")
	}
	return act("the synchronous standbys have caught up: opening the server to clients", state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: state.WhyCrash})
}

// syncOldSender ends a WAL sender that commits wait for, when its standby has given up the
// connection. The sender would learn that only by TCP's next retransmission, and holds the slot.
func syncOldSender(now time.Time, v *state.View) Verdict {
	if !seesWaitingCommits(v) {
		return pass("no commit is known to wait")
	}
	senders := v.MemberSenders()
	for _, s := range senders {
		if s.PID != 0 && givenUp(now, v, s, senders) {
			t := postgres.Task{
				Kind: postgres.TaskEndSender, Sender: s.PID, End: s.Flush, Receivers: []string{s.Application},
			}
			return act(s.Application+" has given up its stalled connection: ending the WAL sender", state.RunTask{Task: t})
		}
	}
	return pass("no standby has given up a stalled connection")
}

// syncPrompt prompts the standbys that stand still, while commits wait and no other standby can
// take their place. One whose link works again then reconnects.
func syncPrompt(now time.Time, v *state.View) Verdict {
	if !seesWaitingCommits(v) {
		return pass("no commit is known to wait")
	}
	senders := v.MemberSenders()
	blocks := func(s postgres.Sender) bool {
		p := v.Standbys[s.Application]
		return state.IsSynchronousSender(s) && state.IsStalled(p, v.Local.Sent) && v.HoldsUpCommits(s) && !v.IsOvertaken(p)
	}
	if !slices.ContainsFunc(senders, blocks) {
		return pass("no stalled standby holds up commits")
	}
	for _, s := range senders {
		m, peer := state.FindMember(&v.Store.Cluster, s.Application), v.Peers[s.Application]
		stalled := m != nil && s.PID != 0 && state.IsStalled(v.Standbys[m.Name], v.Local.Sent)
		if stalled && peer.Asking == 0 && !v.Before(now, peer.Sent.Add(promptPause)) {
			return act("commits wait, and the stream of "+m.Name+" stands still", state.PromptPeer{Member: *m})
		}
	}
	return pass("the stalled standbys were prompted a moment ago")
}

// Synchronous replication: package synchronous says which step comes next, and why no acknowledged
// commit is lost. Here stands what it has to know of this node and its cluster.

// syncState is how things are for package synchronous.
func syncState(v *state.View) synchronous.State {
	phase := v.SyncPhase()
	s := synchronous.State{
		Leader:  v.Self.Name,
		Key:     synchronous.KeyOf(v.Store.Cluster.Sync),
		InForce: phase == state.SyncUnmanaged || phase == state.SyncInForce,
	}
	if sql := v.Local.Obs.SQL; sql != nil {
		s.Names, _ = postgres.ParseSyncNames(sql.SynchronousStandbyNames) // the server has taken it
		s.Confirmed = synchronous.Confirmed(v.MemberSenders(), v.Sync.At)
		if v.Settings.Sync.On() {
			s.Names = memberNames(v, s.Names, s.Key.Voters)
		}
	}
	if !s.InForce && v.Sync.Told.IsZero() && s.Key.Copies() <= 0 {
		// Nothing relies on the value that was found, so it may be replaced at once. It may name
		// any client, also one whose sender is never idle.
		s.InForce, s.Confirmed = true, nil
	}
	if phase.WasOverridden() && v.Settings.Sync.On() { // as if there were no names
		s.InForce, s.Names, s.Confirmed = true, postgres.SyncNames{}, nil
	}
	return s
}

// syncStep turns a step into what this node does.
func syncStep(v *state.View, s synchronous.Step) Verdict {
	c := v.Store.Cluster.Sync
	prev := dcs.Version(0)
	if c != nil {
		prev = c.Version
	}
	switch s.Do {
	case synchronous.WriteKey:
		return act(s.Why, state.WriteSync{Leader: v.Lease.Leader, Prev: prev, Sync: s.Key.Sync()})
	case synchronous.DeleteKey:
		return act(s.Why, state.WriteSync{Leader: v.Lease.Leader, Prev: prev})
	case synchronous.SetNames:
		if !v.Settings.Sync.On() {
			return act(s.Why, state.SetSyncNames{Value: s.Names.String()})
		}
		set := state.SetSyncNames{Managed: true, Value: serverNames(v, s.Names)}
		if len(s.Names.Names) > 0 || !v.IsPrimary() {
			return act(s.Why, set)
		}
		why := s.Why + ": commits are asynchronous until one streams"
		if isAsyncFallbackExpected(v) {
			return act(why, set)
		}
		return act(why+" (hint: check the standbys and their links)", set).asFailure()
	}
	return pass(s.Why)
}

// syncBefore is what /sync is to say again when the leader key is given up before the server has
// taken a write: whoever could have led instead may do so. nil: it stays as it is.
func syncBefore(v *state.View) *dcs.Sync {
	o, server := &v.Local.Obs, v.Local.Dead
	if v.IsRunning() {
		server = *o.Postmaster
	}
	ended := !v.IsRunning() && o.Control != nil && o.Control.State == postgres.ControlShutDownInRecovery
	asked := o.PromotionAsked || v.Local.PromotionAsked == server && server != postgres.Postmaster{}
	if v.MayWrite() || !o.Standby || asked && !ended {
		return nil
	}
	return v.Lease.SyncBefore
}

// serverSettings are those that the server is given: the cluster's, with synchronous_standby_names
// as we want them.
func serverSettings(v *state.View) postgres.Settings {
	s := v.Settings.Postgres
	s.SyncSlots, s.Feedback = syncsSlotsItself(v), relaysFeedback(v)
	s.StandbySlots, s.KeepStandbySlots = standbySlots(v)
	if v.Settings.StandbyCluster {
		s.RecoveryConf, s.Parameters = standbyConf(v, s.RecoveryConf), standbyParameters(v)
		s.StandbyCluster, s.OnlyArchive = true, onlyArchive(v)
		if v.IsStandbyLeader() && len(s.Roles) > 0 { // for the server itself, it is one standby of two kinds
			s.Roles = maps.Clone(s.Roles)
			s.Roles[postgres.RoleReplica] = s.Roles[postgres.RoleStandbyLeader]
		}
	}
	if !v.Sync.Managed {
		// What the mode is, only the store knows for certain; and as long as /sync is there, it
		// promises what these names keep.
		s.KeepSyncNames = v.Settings.Sync.On() || !v.Store.Known || v.Store.Cluster.Sync != nil
		return s
	}
	s.Parameters, s.OwnSyncNames = settings.WithParameter(s.Parameters, "synchronous_standby_names", v.Sync.Value), true
	if _, set := s.Parameters["restart_after_crash"]; !set && v.Settings.Sync.On() && !v.Settings.Paused {
		// after a backend's crash PostgreSQL would come back open; the agent restarts it closed
		s.Parameters["restart_after_crash"] = "off"
	}
	return s
}

// syncDuty reports whether a leader counts on this standby: it is in /sync.
func syncDuty(v *state.View) bool {
	k := v.SyncKey()
	return v.IsStandby() && k.Leader != v.Self.Name && k.Voters.Has(v.Self.Name)
}

// stepsDown reports whether this standby asks to be released from synchronous duty: it is about to
// go, and commits would wait for it. It waits for two loops at most.
func stepsDown(now time.Time, v *state.View) (until time.Time, yes bool) {
	since := v.Shutdown
	if v.Order != nil {
		since = v.Order.Since
	}
	until = since.Add(2 * v.Settings.LoopWait)
	return until, !since.IsZero() && syncDuty(v) && v.Before(now, until)
}

// EarlyCommitters says whose commits are acknowledged before a synchronous standby has them.
func EarlyCommitters(v *state.View) []string {
	if !v.Settings.Sync.On() || !v.IsPrimary() {
		return nil
	}
	return v.Local.Obs.EarlyCommits
}

// syncNotices tell of them, and of names that are not ours.
func syncNotices(v *state.View) (n []string) {
	if sql := v.Local.Obs.SQL; sql != nil && v.SyncPhase().WasOverridden() && sql.SynchronousStandbyNames != v.Sync.Value {
		n = append(n, fmt.Sprintf("the server uses synchronous_standby_names = %q instead of the agent's %q: somebody has overridden it", sql.SynchronousStandbyNames, v.Sync.Value))
	}
	for _, who := range EarlyCommitters(v) {
		n = append(n, EarlyCommits+who)
	}
	return n
}

// EarlyCommits begins each sentence about commits that do not wait for the synchronous standbys.
const EarlyCommits = "acknowledged before a synchronous standby has them: commits of "

// returning names synchronous standbys that are given time to come back to a server that was just
// started: they need a second to notice that it runs. It would do without them at once otherwise.
func returning(now time.Time, v *state.View) synchronous.Names {
	l := v.LastResult(postgres.TaskStart)
	if l == nil || !l.Task.AsPrimary || !v.Settings.Sync.On() || !v.Before(now, l.At.Add(v.Settings.HandoverTimeout)) {
		return nil
	}
	return synchronous.KeyOf(v.Store.Cluster.Sync).Voters.Without(v.SyncTarget().Active...)
}
