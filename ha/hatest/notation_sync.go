package hatest

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// syncVersion is that of /sync in every situation.
const syncVersion = 60

// parseSync: LEADER [quorum N] [VOTER ...]: what /sync says.
func parseSync(s *situationBuilder, w *wordScanner) { s.v.Store.Cluster.Sync = parseSyncKey(w) }

// parseSyncBefore: the same words: what it said before this node wrote it for its promotion.
func parseSyncBefore(s *situationBuilder, w *wordScanner) { s.v.Lease.SyncBefore = parseSyncKey(w) }

func parseSyncKey(w *wordScanner) *dcs.Sync {
	k := &dcs.Sync{Version: syncVersion, Leader: w.next()}
	var voters []string
	for w.hasMore() {
		if x := w.next(); x != "quorum" {
			voters = append(voters, x)
			continue
		}
		k.Quorum = w.number()
	}
	k.Standby = strings.Join(voters, ",")
	return k
}

// parseSender: none | NAME [lsn LSN]: a standby that streams from our server. The line "names
// VALUE" among them is synchronous_standby_names, which is ours and in force: sender names VALUE.
// With "told" it is not in force yet.
func parseSender(s *situationBuilder, w *wordScanner) {
	sql := s.v.Local.Obs.SQL
	name := w.next()
	if name == "told" {
		s.v.Sync = ha.SyncView{Managed: true, Value: w.restOfLine()}
		return
	}
	if name == "names" {
		sql.SynchronousStandbyNames, sql.SyncSettled = w.restOfLine(), true
		s.v.Sync = ha.SyncView{Managed: true, Value: sql.SynchronousStandbyNames, Shown: true, InForce: true, At: 0x80}
		return
	}
	x := postgres.Sender{Application: name, State: "streaming", Flush: sql.Flush}
	for w.hasMore() {
		switch word := w.next(); word {
		case "lsn":
			x.Flush = w.lsn()
		case "replay":
			x.Replay = w.lsn()
		case "still": // TIME: since when it has been at its position
			x.PID = 200
			s.v.Local.Internal.Senders = []state.SeenSender{{PID: x.PID, Flush: x.Flush, Since: w.time()}}
		case "stalled": // TIME: since when commits have waited for it
			x.PID, x.SyncPriority, sql.CommitsWait = 200, 1, true
			s.v.Standbys = map[string]ha.StandbyProgress{name: {Flush: x.Flush, Since: w.time(), Lacks: sql.Flush}}
		default:
			w.failUnknownWord(word)
		}
	}
	sql.Senders = append(sql.Senders, x)
}
