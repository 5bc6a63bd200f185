package rules

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// Clients wait while the leader changes. Each write of a member key in that time delays the next
// step, because requests to the store are sent one at a time, and makes all members read the store.
// So transient states are published only if they last.

// defersPublish reports whether this node has just begun a step of a leader change. The release and
// the acquire write the member key themselves.
func defersPublish(now time.Time, v *state.View) bool {
	t := v.Task
	switch h := v.Handover; {
	case h != nil && !h.Released && h.End != 0:
		return v.Before(now, h.EndAt.Add(state.MaxPublishDelay))
	case h != nil && !h.Released:
		return t != nil && t.Phase == postgres.PhaseSignalled && v.Before(now, t.PhaseAt.Add(state.MaxPublishDelay))
	case v.HoldsKey():
		promotes := t == nil && v.IsStandby() && !observedBeforeTask(v) ||
			t != nil && t.Task.Kind == postgres.TaskPromote
		return promotes && v.Store.Member.Role == dcs.RolePromoted &&
			v.Before(now, v.Lease.Since.Add(state.MaxPublishDelay))
	case t == nil && v.IsStandby():
		return !v.Local.Awaited.IsZero() && v.Before(now, v.Local.Awaited.Add(state.MaxPublishDelay))
	}
	return awaitsSuccessor(now, v)
}

// awaitsSuccessor reports whether our member key has just named a successor that does not run as
// primary yet. The successor needs no election as long as that member key is unchanged.
func awaitsSuccessor(now time.Time, v *state.View) bool {
	down := v.Handover != nil || v.Task == nil && !v.IsRunning()
	m := v.LeaderMember()
	tookOver := v.OtherLeader() != nil && m != nil && state.IsRunningLeader(m) && m.Data.Role != dcs.RolePromoted
	return v.Store.Member.TanistHeir != "" && down && !tookOver &&
		v.Before(now, v.Store.MemberAt.Add(state.MaxPublishDelay))
}

// slotsCanWait reports whether a promotion may go before an update of the slots. A slot that is
// created afterwards retains less WAL, which is enough only for the member that has handed over.
func slotsCanWait(now time.Time, v *state.View, a state.EnsureSlots) bool {
	if !v.HoldsKey() || len(a.Named) > 0 || !defersPublish(now, v) {
		return false
	}
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; m.Data.TanistHeir == v.Self.Name {
			itsSlot := postgres.SlotName(m.Name)
			a.Want = slices.DeleteFunc(slices.Clone(a.Want), func(slot string) bool { return slot == itsSlot })
		}
	}
	return !state.CreatesSlots(a, v.Local.Obs.SQL.Slots)
}

// IsPublished reports whether m was written to our member key, apart from its positions.
func IsPublished(v *state.View, m *dcs.MemberData) bool {
	s, request := &v.Store, &v.Lanes[state.LaneStore]
	mayBeWriting := request.ID != 0 && !request.Since.After(s.MemberAt)
	return !s.MemberAt.IsZero() && !mayBeWriting && sameMember(m, &s.Member, true)
}

// sameMember compares two member keys, with or without their positions. It runs for each event, so
// it compares the fields by hand: reflect.DeepEqual would be a fifth of the cost of an event. A
// test checks that it covers all fields.
func sameMember(a, b *dcs.MemberData, withoutPositions bool) bool {
	return (withoutPositions || samePositions(a, b)) && sameServer(a, b) && sameAgent(a, b)
}

func samePositions(a, b *dcs.MemberData) bool {
	return a.XLogLocation == b.XLogLocation && a.ReceiveLSN == b.ReceiveLSN && a.ReplayLSN == b.ReplayLSN
}

func sameServer(a, b *dcs.MemberData) bool {
	return a.ConnURL == b.ConnURL && a.State == b.State && a.Role == b.Role &&
		a.Timeline == b.Timeline && a.ReplicationState == b.ReplicationState &&
		a.PendingRestart == b.PendingRestart && maps.Equal(a.PendingRestartReason, b.PendingRestartReason) &&
		reflect.DeepEqual(a.CheckpointAfterPromote, b.CheckpointAfterPromote) &&
		a.TanistOutdated == b.TanistOutdated && a.TanistPaused == b.TanistPaused &&
		a.TanistUnopened == b.TanistUnopened && a.TanistLacksLocale == b.TanistLacksLocale &&
		slices.Equal(a.TanistUnfit, b.TanistUnfit) &&
		a.TanistLockedOut == b.TanistLockedOut && a.TanistLeftOut == b.TanistLeftOut &&
		a.TanistSlots == b.TanistSlots && a.TanistCopy == b.TanistCopy && a.TanistRestart == b.TanistRestart &&
		a.TanistAils == b.TanistAils && a.TanistStandbys == b.TanistStandbys &&
		a.TanistEarly == b.TanistEarly && a.TanistKept == b.TanistKept && a.TanistUnarchived == b.TanistUnarchived
}

func sameAgent(a, b *dcs.MemberData) bool {
	return a.APIURL == b.APIURL && a.ProxyURL == b.ProxyURL && a.Version == b.Version && a.Pause == b.Pause &&
		maps.EqualFunc(a.Tags, b.Tags, func(x, y any) bool { return reflect.DeepEqual(x, y) }) &&
		bytes.Equal(a.ScheduledRestart, b.ScheduledRestart) && a.TanistTimeline == b.TanistTimeline &&
		a.Tanist == b.Tanist && a.TanistFormat == b.TanistFormat && a.TanistDirID == b.TanistDirID &&
		a.Site == b.Site && a.TanistTTL == b.TanistTTL && a.TanistWatchdog == b.TanistWatchdog &&
		a.TanistUnfenced == b.TanistUnfenced && a.TanistCause == b.TanistCause && a.TanistHeir == b.TanistHeir &&
		a.TanistUpgrade == b.TanistUpgrade && a.TanistSwitchover == b.TanistSwitchover &&
		a.TanistWroteUntil == b.TanistWroteUntil && a.TanistSettings == b.TanistSettings &&
		slices.Equal(a.TanistFindings, b.TanistFindings)
}
