package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// bypass is the state of a cascading standby whose upstream has sent it no WAL. The upstream may be
// a new copy that lacks the segment, may refuse the connection, or may get no WAL itself. The
// standby then streams from the leader, and tries its upstream again later.
type bypass struct {
	Active bool      // the standby is to stream from the leader
	Since  time.Time // when the upstream last failed
	Tries  int       // how often it has failed, since it last sent WAL
	// At is where our WAL ended when the upstream last failed.
	At postgres.LSN `json:",omitempty"`
	// Idle is since when the stream is open and brings nothing, although the leader has more WAL.
	Idle time.Time `json:",omitzero"`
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
	if !cascades || !isStreamIdle(v, before) {
		b.Idle = time.Time{}
	} else if b.Idle.IsZero() {
		b.Idle = now
	}
	switch {
	case b.Active:
		if b.Active = !canEndBypass(now, v); !b.Active {
			l.Stalled = time.Time{} // the upstream gets its own time
		}
	case cascades && (hasStalled(now, l.Stalled) || hasStalled(now, b.Idle)):
		at, _ := LocalPosition(l)
		*b = bypass{Active: true, Since: now, Tries: b.Tries + 1, At: at.LSN}
		l.Stalled = time.Time{} // the leader gets its own time
	case cascades && isStreaming(before) && isStreaming(l.Obs.SQL) && l.Obs.SQL.Received > before.Received:
		*b = bypass{}
	}
}

// isStreamIdle reports whether an open stream has brought nothing since the last observation,
// although the leader has published more. An upstream that reads only the archive is meant to lag.
func isStreamIdle(v *View, before *postgres.SQLFacts) bool {
	sql, m := v.Local.Obs.SQL, v.Store.Cluster.Member(v.Settings.Tags.ReplicateFrom)
	return m != nil && !NeverStreams(m) && isStreaming(before) && isStreaming(sql) &&
		sql.Received == before.Received && uint64(sql.Position().LSN) < v.Store.Cluster.Status.Optime
}

// canEndBypass reports whether the upstream has got further WAL, and the standby has caught up with
// it or gets none from the leader. Each failure doubles the wait, as a try interrupts the stream.
func canEndBypass(now time.Time, v *View) bool {
	b, m := v.Rejoin.Bypass, v.Store.Cluster.Member(v.Settings.Tags.ReplicateFrom)
	if m == nil || m.Data.XLogLocation <= uint64(b.At) || now.Sub(b.Since) < cascadeStallLimit<<min(b.Tries-1, 8) {
		return false
	}
	return hasStalled(now, v.Local.Stalled) ||
		streamsFromLeader(v) && uint64(v.Local.Obs.SQL.Position().LSN) >= m.Data.XLogLocation
}

func hasStalled(now, since time.Time) bool {
	return !since.IsZero() && now.Sub(since) >= cascadeStallLimit
}

func isStreaming(sql *postgres.SQLFacts) bool { return sql != nil && sql.Replication() == "streaming" }
