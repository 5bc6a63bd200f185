package hatest

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// parseFailsafe: [on] [key NAME,NAME] [doubt NAME] [promise NAME TIME] [asking] [failed TIME TEXT]:
// the mode, the members in the store's /failsafe, a member that a write with an unknown outcome may
// have added, a promise that this node has made, a round in progress, and a round that failed.
func parseFailsafe(s *situationBuilder, w *wordScanner) {
	f := &s.v.Failsafe
	for w.hasMore() {
		switch x := w.next(); x {
		case "on":
			s.v.Settings.Failsafe = true
		case "key":
			f.Members = map[string]string{}
			for name := range strings.SplitSeq(w.next(), ",") {
				f.Members[name] = apiURL(name)
			}
			s.v.Store.Cluster.Failsafe, s.v.Store.Cluster.FailsafeVersion = f.Members, 60
		case "doubt":
			name := w.next()
			f.Doubt, f.DoubtAt = map[string]string{name: apiURL(name)}, s.now.Add(-time.Second)
		case "promise":
			f.Promise = ha.Promise{To: w.next(), Until: w.time()}
		case "address": // the accepted leader has sent that of its server
			f.Promise.Internal.ConnURL = connURL(f.Promise.To)
		case "slot": // NAME LSN: a replication slot there
			f.Promise.Slots = map[string]uint64{w.next(): uint64(w.lsn())}
		case "asking":
			since := s.now.Add(-100 * time.Millisecond)
			s.v.Lanes[ha.LaneFailsafe] = ha.Flight{ID: 9, Since: since, Name: "ask failsafe"}
		case "failed":
			f.Failed, f.Problem = w.time(), w.restOfLine()
		default:
			w.failUnknownWord(x)
		}
	}
}
