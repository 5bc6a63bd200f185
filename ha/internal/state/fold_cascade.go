package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// bypass is the state of a cascading standby whose upstream has sent it no WAL. The upstream may be
// a new copy that lacks the segment, or may refuse the connection. The standby then streams from
// the leader, and tries its upstream again later.
type bypass struct {
	Active bool      // the standby is to stream from the leader
	Since  time.Time // when the upstream last failed
	Tries  int       // how often it has failed, since it last sent WAL
}

// cascadeStallLimit is how long a standby waits for WAL from its cascade upstream. That is twice
// PostgreSQL's default wal_retrieve_retry_interval.
const cascadeStallLimit = 10 * time.Second

// foldBypass begins and ends a bypass. before is the last observation.
func foldBypass(now time.Time, v *View, before *postgres.SQLFacts) {
	b, l := &v.Rejoin.Bypass, &v.Local
	from := v.Settings.Tags.ReplicateFrom
	if from == "" || v.LeaderName() == "" || v.LeaderName() == from {
		*b = bypass{}
		return
	}
	cascades := l.Upstream != nil && l.Upstream.Name == from && l.Elsewhere.From == ""
	switch {
	case b.Active:
		b.Active = !canEndBypass(now, v)
	case cascades && !l.Stalled.IsZero() && now.Sub(l.Stalled) >= cascadeStallLimit:
		*b = bypass{Active: true, Since: now, Tries: b.Tries + 1}
		l.Stalled = time.Time{} // the leader gets its own time
	case cascades && isStreaming(before) && isStreaming(l.Obs.SQL) && l.Obs.SQL.Received > before.Received:
		*b = bypass{}
	}
}

// canEndBypass reports whether the standby has caught up with its upstream, which then has the WAL
// that follows. Each failure doubles the wait, as each try interrupts the stream.
func canEndBypass(now time.Time, v *View) bool {
	b, m := v.Rejoin.Bypass, v.Store.Cluster.Member(v.Settings.Tags.ReplicateFrom)
	return m != nil && streamsFromLeader(v) && uint64(v.Local.Obs.SQL.Position().LSN) >= m.Data.XLogLocation &&
		now.Sub(b.Since) >= cascadeStallLimit<<min(b.Tries-1, 8)
}

func isStreaming(sql *postgres.SQLFacts) bool { return sql != nil && sql.Replication() == "streaming" }
