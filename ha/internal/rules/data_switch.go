package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// stopForSwitch stops the leader's server for a restore, a major upgrade or a rollback. It passes
// during the checkpoint, so that the leader does its duties meanwhile.
func stopForSwitch(now time.Time, v *state.View, text string, why state.Why) Verdict {
	if v.IsPrimary() {
		if d := prepareStop(now, v, preparation{why: text}); d.matched && len(d.Do) == 0 {
			return pass(d.Text)
		} else if d.matched {
			return d
		}
	}
	stop := fastStop(now, v, why).Task
	if why == state.WhyRestore {
		stop.WithoutArchive = true // unarchived WAL stays with the former data
	} else {
		stop.KeepAside, stop.Heirs = false, nil // all standbys need the end of the WAL, and the archive too
	}
	return preparedStop(v, text+": stopping the server", stop, why)
}

// commitSwitch releases the leader key with the record of a switch, in one transaction, once no
// server process is left and the request was read again.
func commitSwitch(v *state.View, what string, record func(*dcs.Release)) Verdict {
	switch {
	case v.Local.Unswept:
		return wait("leftover server processes are not killed yet, so the data cannot be switched")
	case v.Store.Urgent:
		return act("checking whether the switch of the data directories is still requested", state.LoadCluster{})
	}
	release := Release(v, dcs.StateStopped)
	release.Request.Status, release.Request.Sync = nil, nil
	record(&release.Request)
	return act(what+": recording that, and releasing the leader key", release)
}
