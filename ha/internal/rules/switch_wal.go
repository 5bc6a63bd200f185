package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// switchWALRules spare a standby the restart of follow.unfinished-record.
var switchWALRules = []Rule{
	{"pulse.switch-wal", unlessPaused, inParallel(state.LanePostgres, pulseSwitchWAL)},
}

// heldReplayCheck is how often a new primary looks for a standby that waits for an unfinished
// record. It must be well below switchGrace.
const heldReplayCheck = 500 * time.Millisecond

// pulseSwitchWAL makes a new primary switch its WAL segment once, if a standby receives the new
// timeline but still waits for the rest of the previous primary's last record. The standby gives
// up that record when the new WAL has passed it, and so needs no restart (safety 3.15).
func pulseSwitchWAL(now time.Time, v *state.View) Verdict {
	at, last := v.Local.Obs.DroppedRecord, v.LastResult(postgres.TaskSwitchWAL)
	switch {
	case at == 0 || v.Local.Obs.SQL == nil || !v.Leads():
		return pass("no standby can be waiting for a record that our promotion has dropped")
	case last != nil && !last.At.Before(v.Lease.Since):
		return pass("the WAL segment was already switched")
	case v.Task != nil || v.Handover != nil:
		return pass("other work goes first")
	}
	senders := v.Local.Obs.SQL.Senders
	for _, s := range senders {
		if s.Replay == at && s.Flush > at && s.Flush <= v.Local.Obs.SQL.Flush {
			return act("switching the WAL segment: an unfinished record keeps "+s.Application+
				" from replaying the new timeline", state.RunTask{Task: postgres.Task{Kind: postgres.TaskSwitchWAL}})
		}
	}
	mayWait := func(m dcs.Member) bool {
		isPast := func(s postgres.Sender) bool { return s.Application == m.Name && s.Replay > at }
		return m.Name != v.Self.Name && !state.NeverStreams(&m) && !slices.ContainsFunc(senders, isPast)
	}
	if slices.ContainsFunc(v.Store.Cluster.Members, mayWait) && !v.Before(now, v.Local.Sent.Add(heldReplayCheck)) {
		return act("checking whether all standbys replay the new timeline", state.Observe{})
	}
	return pass("no standby is known to wait for an unfinished record")
}
