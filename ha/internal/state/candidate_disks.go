package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// A member reports a hung disk only after 10 s. Its promotion would not end, and in synchronous
// mode no other member could be elected then. So a switchover needs a new test of the candidate's
// disks, which each poll starts (safety 7.9).

// DiskProbeDue is the time after which that test must have begun. It is zero if f needs none: a
// failover is urgent, and a standby leader is not promoted.
func (v *View) DiskProbeDue(f *dcs.Failover) time.Time {
	c := &v.Internal.Checkpoint
	isAccepted := c.Action.Request == f.Version
	switch due := c.Ended.Add(-time.Second); { // a short checkpoint needs no second test
	case f.Version == 0 || f.Leader == "" || v.Settings.StandbyCluster:
		return time.Time{}
	case isAccepted && due.After(v.RequestSeen):
		return due
	case !isAccepted && f.ScheduledAt != nil: // it would miss its time
		return time.Time{}
	}
	return v.RequestSeen
}

// OwesDiskProbe reports whether a member has completed no test of its disks that began at or after
// due. Patroni and releases before 0.7.0 report no tests, and owe none.
func (v *View) OwesDiskProbe(name string, due time.Time) bool {
	p := v.Peers[name]
	return p.Answer.DiskProbeAge != 0 && p.Internal.DisksProbed.Before(due)
}
