package pgmodel

import (
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Before returns the data that a recovery of c has if it stops just before r, which c must have.
func (c *Copy) Before(r Record) *Copy {
	stopped := c.data.Snapshot()
	d := &stopped.data
	d.wal = slices.DeleteFunc(d.wal, func(x Record) bool { return x.lsn >= r.lsn })
	for _, x := range d.wal {
		if d.tl = x.tl; x.Row == recordCheckpoint {
			d.checkpoint, d.controlTL = x.lsn-recordSize, x.tl
		}
	}
	maps.DeleteFunc(d.historyFiles, func(t postgres.Timeline, _ postgres.History) bool { return t > d.tl })
	d.target, d.history = d.tl, d.historyFiles[d.tl]
	d.oldestSegment = min(d.oldestSegment, segmentStart(d.checkpoint))
	return stopped
}
