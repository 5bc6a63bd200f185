package rules

import (
	"cmp"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

func syncApplies(_ time.Time, v *state.View) (bool, string) {
	usesSync := v.Settings.Sync.On() || v.Sync.Managed || v.Store.Cluster.Sync != nil || v.Local.Obs.Held
	return v.HoldsKey() && usesSync, "this node is not the leader, or replication is asynchronous"
}

// nextSyncPreparation is the next step before a promotion. It passes when nothing is left to do.
func nextSyncPreparation(v *state.View) Verdict {
	before := synchronous.KeyOf(v.Store.Cluster.Sync)
	key, names := synchronous.BeforePromotion(before, v.Self.Name, v.SyncWish())
	switch {
	case !key.Equal(before) && key.Leader == "":
		return syncStep(v, synchronous.Step{Do: synchronous.DeleteKey, Why: "replication is asynchronous from now on"})
	case !key.Equal(before):
		return syncStep(v, synchronous.Step{Do: synchronous.WriteKey, Key: key, Why: v.Self.Name + " is about to " +
			"be promoted"})
	case v.Settings.Sync.On() && (!v.Sync.Managed || v.Sync.Value != formatSyncNames(v, names)):
		why := fmt.Sprintf("synchronous standbys after the promotion: %d of %s",
			names.Num, synchronous.NamesOf(names.Names...))
		if names.Num == 0 {
			why = "commits after the promotion are asynchronous until a standby streams"
		}
		return syncStep(v, synchronous.Step{Do: synchronous.SetNames, Names: names, Why: why})
	}
	return pass("/sync and synchronous_standby_names are ready for the promotion")
}

// whySyncNotReady says why a server must not be promoted yet in synchronous mode. It is empty if
// the server may be.
func whySyncNotReady(v *state.View) string {
	switch {
	case !v.Settings.Sync.On() && v.SyncKey().Leader != "":
		return "/sync still promises synchronous replication"
	case !v.Settings.Sync.On() && !v.ShowsPlaceholder():
		return ""
	case nextSyncPreparation(v).matched:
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

// syncPreparationDeadline is until when a promotion waits for synchronous replication: W after the
// leader key was taken, or after the last step of the preparation. The leader of a standby cluster
// may have held the key for days.
func syncPreparationDeadline(now time.Time, v *state.View) time.Time {
	since := latest(v.Lease.Since, v.Sync.Told, v.Local.Started, v.Store.Outage.To)
	if nextSyncPreparation(v).matched && v.Store.WriteFailed.IsZero() {
		since = now
	}
	return since.Add(v.LongestTTL(now))
}

// syncState is the input of the planner in package synchronous. sql must not be nil.
func syncState(v *state.View, sql *postgres.SQLFacts) synchronous.State {
	phase := v.SyncPhase()
	s := synchronous.State{
		Leader:  v.Self.Name,
		Key:     synchronous.KeyOf(v.Store.Cluster.Sync),
		InForce: phase == state.SyncUnmanaged || phase == state.SyncInForce,
	}
	s.Names, _ = postgres.ParseSyncNames(sql.SynchronousStandbyNames) // the server accepted it
	s.Confirmed = synchronous.Confirmed(v.MemberSenders(), v.Sync.At)
	if v.Settings.Sync.On() {
		s.Names = syncNamesToMembers(v, s.Names, s.Key.Voters)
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

// syncStep turns a step of the planner into a verdict.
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
		set := state.SetSyncNames{Managed: true, Value: formatSyncNames(v, s.Names)}
		if len(s.Names.Names) > 0 || !v.IsPrimary() {
			return act(s.Why, set)
		}
		why := s.Why + ": commits are asynchronous until one streams"
		if isAsyncFallbackExpected(v) {
			return act(why, set)
		}
		return act(why+" (hint: check the standbys and their network connections)", set).asFailure()
	}
	return pass(s.Why)
}

// syncKeyToRestore is the value to restore in /sync when the leader key is released before the
// server has accepted a write. Members that could have led instead may then do so. It is nil if
// /sync stays as it is.
func syncKeyToRestore(v *state.View) *dcs.Sync {
	if mayHaveUsedKey(v) {
		return nil
	}
	return v.Lease.SyncBefore
}

// mayHaveUsedKey reports whether the server may be accepting writes, or may have done so since it
// was last seen as a standby.
func mayHaveUsedKey(v *state.View) bool {
	return v.MayWrite() || !v.Local.Obs.Standby || v.MayHavePromoted()
}

// isSyncStandby reports whether this standby is in /sync, so that a leader relies on it.
func isSyncStandby(v *state.View) bool {
	k := v.SyncKey()
	return v.RunsAsStandby() && k.Leader != v.Self.Name && k.Voters.Has(v.Self.Name)
}

// awaitsSyncRelease reports whether this standby waits to be removed from /sync. It is about to
// stop, and commits would wait for it. The wait lasts two loops at most.
func awaitsSyncRelease(now time.Time, v *state.View) (until time.Time, yes bool) {
	since := v.Shutdown
	if v.Order != nil {
		since = cmp.Or(v.Order.Internal.Prepared, v.Order.Since)
	}
	until = since.Add(2 * v.Settings.LoopWait)
	return until, !since.IsZero() && isSyncStandby(v) && v.Before(now, until)
}
