package hatest

import (
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// syncVersion is that of /sync in every situation.
const syncVersion = 60

// readSync: LEADER [quorum N] [VOTER ...]: what /sync says.
func readSync(s *situation, w *words) { s.v.Store.Cluster.Sync = syncOf(w) }

// readSyncBefore: the same words: what it said before this node wrote it for its promotion.
func readSyncBefore(s *situation, w *words) { s.v.Lease.SyncBefore = syncOf(w) }

func syncOf(w *words) *dcs.Sync {
	k := &dcs.Sync{Version: syncVersion, Leader: w.next()}
	var voters []string
	for w.more() {
		if x := w.next(); x != "quorum" {
			voters = append(voters, x)
			continue
		}
		k.Quorum = w.number()
	}
	k.Standby = strings.Join(voters, ",")
	return k
}

// readSender: none | NAME [lsn LSN]: a standby that streams from our server. The line "names VALUE"
// among them is synchronous_standby_names, which is ours and in force: sender names VALUE. With
// "told" it is not in force yet.
func readSender(s *situation, w *words) {
	sql := s.v.Local.Obs.SQL
	name := w.next()
	if name == "told" {
		s.v.Sync = ha.SyncView{Managed: true, Value: w.text()}
		return
	}
	if name == "names" {
		sql.SynchronousStandbyNames, sql.SyncSettled = w.text(), true
		s.v.Sync = ha.SyncView{Managed: true, Value: sql.SynchronousStandbyNames, Shown: true, InForce: true, At: 0x80}
		return
	}
	x := postgres.Sender{Application: name, State: "streaming", Flush: sql.Flush}
	for w.more() {
		switch word := w.next(); word {
		case "lsn":
			x.Flush = w.lsn()
		case "stalled": // TIME: since when commits have waited for it
			x.PID, x.SyncPriority, sql.CommitsWait = 200, 1, true
			s.v.Standbys = map[string]ha.StandbyProgress{name: {Flush: x.Flush, Since: w.time(), Lacks: sql.Flush}}
		default:
			w.unknown(word)
		}
	}
	sql.Senders = append(sql.Senders, x)
}
