package hatest

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// fetchMutants break the fetch of a stopped leader's last WAL (safety 7.10), and its rejoin.
var fetchMutants = []mutant{
	{"WAL is sent without a flush", func(*testing.T) Options {
		return Options{Profile: fetching, defect: sendsUnflushedWAL}
	}},
	{"a standby that was offered WAL is taken to have it", func(*testing.T) Options {
		return Options{Profile: fetching, Mutant: Mutant{Believe: believeOfferedWAL}}
	}},
	{"a crashed leader waits for a fetch without a limit", func(t *testing.T) Options {
		rules := replaceRules(t, map[ha.RuleID]ruleCheck{"leader.long-recovery": awaitFetchForEver})
		return Options{Profile: fetching, Rules: rules}
	}},
	{"a crashed primary follows without a rewind", followUnrewound},
}

// believeOfferedWAL raises the position of each standby that was offered the WAL of the last crash.
func believeOfferedWAL(v *ha.View, e ha.Event) ha.Event {
	x, isAnswer := e.(ha.PeerAnswered)
	stop := v.Results[postgres.TaskStop]
	if !isAnswer || stop == nil || stop.Outcome.Crash == nil || v.Local.Obs.Postmaster != nil ||
		v.Peers[x.Answer.Name].Internal.Offered.Before(v.Local.Crashed) || x.Answer.Position.LSN == 0 {
		return e
	}
	x.Answer.Position.LSN = max(x.Answer.Position.LSN, stop.Outcome.Crash.End.LSN)
	return x
}

// awaitFetchForEver never recovers in place once it has offered its WAL.
func awaitFetchForEver(now time.Time, v *ha.View) ha.Verdict {
	d := standardVerdict("leader.long-recovery", now, v)
	for _, p := range v.Peers {
		if len(d.Do) == 0 && !v.Local.Crashed.IsZero() && p.Internal.Offered.After(v.Local.Crashed) {
			return ha.Wait("mutant: waiting for the fetch", time.Time{})
		}
	}
	return d
}

// followUnrewound treats a crashed primary like a standby with the same WAL. So it keeps its files
// if the leader has all of that WAL.
var followUnrewound = withChangedView(fetching, func(_ time.Time, v *ha.View) {
	if o := &v.Local.Obs; o.Control != nil && o.Control.State == postgres.ControlInProduction {
		c := *o.Control
		c.State, c.MinRecoveryTimeline = postgres.ControlShutDownInRecovery, o.Stored.Timeline
		c.MinRecoveryEnd, o.Control = o.Stored.LSN, &c
	}
}, "follow.recover", "follow.lineage", "follow.start")
