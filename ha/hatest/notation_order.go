package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// parseRestart: [role ROLE] [below VERSION] [pending] [timeout D] [in TIME]: a restart and its
// conditions.
func parseRestart(w *wordScanner) ha.Restart {
	var r ha.Restart
	for w.hasMore() {
		switch x := w.next(); x {
		case "role":
			r.If.Role = dcs.Role(w.next())
		case "below":
			r.If.Below = w.number()
		case "pending":
			r.If.Pending = true
		case "timeout":
			r.Timeout = w.duration()
		case "in":
			r.At = w.time()
		default:
			w.failUnknownWord(x)
		}
	}
	return r
}

// parseOrder: restart | reinitialize | switchover, then [since TIME] [awaited] [timeout D]
// [from-leader] [of-this-server] [prepared TIME]. It began with another server than the one that
// runs, unless the words say otherwise; awaited: by command 5.
func parseOrder(s *situationBuilder, w *wordScanner) {
	o := &ha.Order{
		What:   ha.OrderKind(w.next()),
		Since:  s.now.Add(-time.Second),
		Before: postgres.Postmaster{PID: 99, Start: 99},
	}
	for w.hasMore() {
		switch x := w.next(); x {
		case "since":
			o.Since = w.time()
		case "prepared":
			o.Internal.Prepared = w.time()
		case "timeout":
			o.Timeout = w.duration()
		case "from-leader":
			o.FromLeader = true
		case "of-this-server":
			o.Before = ourPostmaster
		case "awaited":
			o.Command = 5
			s.v.Commands = append(s.v.Commands, ha.PendingCommand{ID: 5, Command: ha.Restart{}, At: s.now})
		default:
			w.failUnknownWord(x)
		}
	}
	s.v.Order = o
}

// parseScheduled: the words of a restart; of-another before them: the server was restarted since.
func parseScheduled(s *situationBuilder, w *wordScanner) {
	pm := ourPostmaster
	if len(w.rest) > 0 && w.rest[0] == "of-another" {
		pm = postgres.Postmaster{PID: 99, Start: 99}
		w.next()
	}
	s.v.Scheduled = &ha.ScheduledRestart{Restart: parseRestart(w), Postmaster: pm}
}

// parsePause: [until TIME] [written TIME] [ended TIME [lost LEADER]] [new-agent]: maintenance mode
// is in force, or has ended, perhaps by a restore of the store; when this agent has sent a write of
// /config; this agent has had a fence, unless it is new.
func parsePause(s *situationBuilder, w *wordScanner) {
	s.v.Settings.Paused, s.v.Pause = true, ha.PauseView{Read: s.now.Add(-time.Minute), Since: s.now.Add(-time.Minute)}
	s.v.Store.Cluster.Config.Raw = []byte(`{"pause":true}`)
	if s.v.Fence.Order.At.IsZero() {
		s.v.Fence.Order.At = s.now.Add(-time.Minute)
	}
	for w.hasMore() {
		switch x := w.next(); x {
		case "until":
			s.v.Settings.PausedUntil = w.time()
		case "written":
			s.v.Pause.Internal.ConfigSent = w.time()
		case "new-agent":
			s.v.Fence.Order.At = time.Time{}
		case "ended":
			s.v.Settings.Paused, s.v.Pause = false, ha.PauseView{Ended: w.time()}
		case "lost":
			s.v.Pause.Internal.Lost = state.LostPause{Leader: w.next(), Since: epoch}
		default:
			w.failUnknownWord(x)
		}
	}
}
