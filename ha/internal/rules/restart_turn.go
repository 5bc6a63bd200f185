package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// What makes an agent restart a working standby happens to all standbys at once. They take turns,
// so that the cluster keeps a synchronous standby and a candidate for a failover (safety 15.3).

// restartSettleTime is how long other standbys get to publish that they need a restart too.
const restartSettleTime = time.Second

// restartTurnTimeout is how long a standby that needs a restart lets others go first. They may be
// down, or their agents may be.
func restartTurnTimeout(v *state.View) time.Duration {
	return max(3*v.Settings.LoopWait, 10*time.Second)
}

// standInTimeout replaces restartTurnTimeout if our restart would block all commits, and can wait.
const standInTimeout = 5 * time.Minute

// awaitRestartTurn passes when our standby may restart, at the latest after waiting for timeout.
func awaitRestartTurn(now time.Time, v *state.View, since time.Time, timeout time.Duration, why string) Verdict {
	settled, end := since.Add(restartSettleTime), since.Add(timeout)
	switch first := standbyRestartingFirst(v); {
	case !v.Before(now, end):
		return pass("this standby has waited long enough for the other standbys")
	case first != "" && v.Before(now, v.Store.Sent.Add(time.Second)):
		return wait("%s; %s restarts first", why, first).until(end)
	case first == "" && v.Before(now, settled):
		return wait("%s; checking whether other standbys need a restart, too", why).until(end)
	case first != "" || v.Store.Sent.Before(settled):
		return act(why+"; checking whether other standbys are restarting", state.LoadCluster{}).until(end)
	}
	return pass("no other standby goes first")
}

// standbyRestartingFirst names a standby that is to restart before us, is restarting, or does not
// stream again yet. It is empty if there is none.
func standbyRestartingFirst(v *state.View) string {
	for _, m := range otherStandbys(v) {
		switch d := &m.Data; {
		case isStoppingOrStarting(m) || d.State == dcs.StateStopped:
			return m.Name
		case d.State != dcs.StateRunning:
		case d.TanistPaused && d.TanistOutdated != "": // it needs larger settings
			if m.Name < v.Self.Name {
				return m.Name
			}
		case !isStreaming(m) && !state.NeverStreams(m) && hasWorkingStream(v):
			return m.Name
		}
	}
	return state.SlotRestartAhead(v)
}

// awaitsStandIn reports whether in strict mode only our standby can acknowledge commits, until
// another one has finished its stop or start. One that admits nobody yet acknowledges them too.
func awaitsStandIn(v *state.View) (awaits bool) {
	leader := v.LeaderMember()
	if !v.Settings.Sync.Strict || leader == nil || !couldBeSynchronous(v, leader) {
		return false
	}
	for _, m := range otherStandbys(v) {
		switch {
		case state.NeverStreams(m) || !v.Settings.Sync.Permits(leader.Data.Site, m.Data.Site):
		case (isStreaming(m) || m.Data.TanistUnopened) && !state.SyncMember(&v.Settings.Sync, m).Never:
			return false
		case isStoppingOrStarting(m):
			awaits = true
		}
	}
	return awaits
}

func otherStandbys(v *state.View) (standbys []*dcs.Member) {
	for i := range v.Store.Cluster.Members {
		m := &v.Store.Cluster.Members[i]
		if m.Name != v.Self.Name && !state.IsRunningLeader(m) {
			standbys = append(standbys, m)
		}
	}
	return standbys
}

func isStoppingOrStarting(m *dcs.Member) bool {
	s := m.Data.State
	return s == dcs.StateStopping || s == dcs.StateStarting || s == dcs.StateRestarting
}

func isStreaming(m *dcs.Member) bool { return m.Data.ReplicationState == "streaming" }

// hasWorkingStream reports whether our standby streams from the right member. One that does not
// takes nothing from the cluster by a restart.
func hasWorkingStream(v *state.View) bool {
	return v.IsStandby() && v.Local.Obs.SQL.Replication() == "streaming" && !v.NeedsNewUpstream()
}
