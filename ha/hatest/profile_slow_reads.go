package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// slowReading is the profile in which reads of data directories time out (safety 5.5).
const slowReading Profile = "slow-reads"

// slowReads lets the reads of the data directory by the agent of n time out for d.
func (w *World) slowReads(n *node, d time.Duration) {
	w.logf("%s reads its data directory slowly for %s", n.name, d)
	n.lastFaultAt, n.slowReadsUntil = w.clock.Now, w.clock.Now.Add(d)
}

// withSlowRead returns what is left of an observation while the reads time out.
func (n *node) withSlowRead(o postgres.Observation) postgres.Observation {
	if !n.w.clock.Now.Before(n.slowReadsUntil) {
		return o
	}
	left := postgres.Observation{
		Revision: o.Revision, DataDir: postgres.DataDirUnreadable, ReadTimedOut: true, Problem: "a read timed out",
		Postmaster: o.Postmaster, Closed: o.Closed, Held: o.Held, Ails: o.Ails,
	}
	if o.SQL != nil && !o.SQL.InRecovery {
		left.SQL, left.Accepting = o.SQL, o.Accepting
	}
	return left
}

// slowReadFault slows the reads of n for less than a hang. By itself that must not stop its server.
// It returns the time until the next fault.
func (w *World) slowReadFault(n *node) time.Duration {
	primary := w.writableNode()
	if primary == nil || w.rng.IntN(4) == 0 {
		return w.hungDiskFault(n)
	}
	d := w.randDuration(time.Second, pgmodel.DiskHangThreshold-time.Second)
	wasCalm, pid, began := w.isCalm(), n.server.PID(), w.clock.Now
	w.slowReads(n, d)
	if w.rng.IntN(2) == 0 {
		w.clock.After(w.randDuration(0, d), func() { w.faultDuringHang(primary) })
	} else if wasCalm {
		w.clock.After(d+electionTime, func() {
			if w.isUndisturbedSince(began) && n.server.PID() != pid {
				w.violate("%s was stopped for a slow read of its data directory", n.name)
			}
		})
	}
	return d + w.randDuration(electionTime, 2*calmTime)
}
