package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// SeenSender is a WAL sender of our server, and since when its flush position has not moved.
type SeenSender struct {
	PID   int
	Flush postgres.LSN
	Since time.Time // the end of the first observation that showed it so
}

// SenderStillSince is since when a sender of the last observation has been at its position.
func (v *View) SenderStillSince(s postgres.Sender) (since time.Time, ok bool) {
	seen := v.Local.Internal.Senders
	i := slices.IndexFunc(seen, func(x SeenSender) bool { return x.PID == s.PID && x.Flush == s.Flush })
	if i < 0 {
		return time.Time{}, false
	}
	return seen[i].Since, true
}

// foldSenders records the senders whose standbys have reported a position.
func foldSenders(now time.Time, v *View) {
	var seen []SeenSender
	if sql := v.Local.Obs.SQL; sql != nil {
		for _, s := range sql.Senders {
			since, ok := v.SenderStillSince(s)
			if !ok {
				since = now
			}
			if s.PID != 0 && s.Flush != 0 {
				seen = append(seen, SeenSender{PID: s.PID, Flush: s.Flush, Since: since})
			}
		}
	}
	v.Local.Internal.Senders = seen
}
