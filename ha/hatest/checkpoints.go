package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// parseCheckpoint: [before-stop] [request] [ended TIME] [failed TEXT]: the last checkpoint, which
// is in progress unless it has ended. With request it is for /failover, whose line comes first.
func parseCheckpoint(s *situationBuilder, w *wordScanner) {
	c := &s.v.Checkpoint
	c.ID, c.Since = 8, s.now.Add(-time.Hour)
	for w.hasMore() {
		switch x := w.next(); x {
		case "before-stop":
			c.Action.BeforeStop = true
		case "request":
			c.Action = ha.RunCheckpoint{BeforeStop: true, Request: s.v.Store.Cluster.Failover.Version}
		case "ended":
			c.ID, c.Ended = 0, w.time()
		case "failed":
			c.Fault = &ha.Fault{Kind: ha.FaultOther, Text: w.restOfLine()}
		default:
			w.failUnknownWord(x)
		}
	}
}
