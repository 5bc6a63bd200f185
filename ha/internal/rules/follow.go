package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// followRules say what a node does while another member is the leader.
var followRules = []Rule{
	{"follow.early-start", unlessPaused, followEarlyStart},
	{"follow.own-key", evenPaused, followOwnKey},
	{"follow.leader-unready", evenPaused, followLeaderUnready},
}

// followEarlyStart starts the server as a standby without an upstream if the agent has found it
// down, and the holder of the leader key is not a running primary. After all hosts were down, the
// servers then recover while the dead leader's key expires. They stream only after the usual
// comparison with a leader's WAL.
func followEarlyStart(now time.Time, v *state.View) Verdict {
	l, o := v.OtherLeader(), &v.Local.Obs
	switch {
	case l == nil || v.IsRunning() || !v.Local.LastAlive.IsZero() || v.LastResult(postgres.TaskStart) != nil:
		return pass("the server has run under this agent, or no other session holds the leader key")
	case !v.HasData() || o.Control == nil || o.NeverConsistent || v.Local.Cloned:
		return pass("the data directory may need an upstream to become consistent")
	case v.StoreChanged() || !v.HasWALAfterRestore() || v.Store.Cluster.PendingUpgrade() != nil:
		return pass("the DCS has changed, or a restore or a major upgrade is in progress")
	}
	why := whyLeaderSeemsDown(now, v, l)
	if why == "" {
		return pass("the leader may be running, or this server may still start as the primary")
	}
	return act(why+": starting as a secondary without an upstream", standbyStartFrom(v, nil, state.WhyRejoin))
}

// whyLeaderSeemsDown is empty if our server should not start yet. A former primary under another
// member's key has to be recovered for a rewind instead. One under its own key starts only if it
// has no chance to go on as the primary, as a start as a standby empties unlogged tables.
func whyLeaderSeemsDown(now time.Time, v *state.View, l *dcs.Leader) string {
	o := &v.Local.Obs
	switch {
	case l.Name == v.Self.Name && (v.IsKeyFromEarlierRun() || o.Control.State == postgres.ControlShutDown):
	case l.Name == v.Self.Name:
		return "the leader key with our name has to expire first"
	case !o.Standby:
	case v.Rejoin.Tries > 0 && v.LineageVerdict().Divergence == postgres.DivergenceUnknown:
		return "the server of the leader " + l.Name + " does not answer as a primary"
	case followLeaderUnready(now, v).matched && !v.Before(now, v.Rejoin.Since.Add(unreadyLeaderGrace)):
		return "the leader " + l.Name + " does not run as primary"
	}
	return ""
}

// followOwnKey waits for the expiry of a leader key that has our name but belongs to another
// session: the name alone does not prove that the key is ours.
func followOwnKey(now time.Time, v *state.View) Verdict {
	l := v.OtherLeader()
	if l == nil || l.Name != v.Self.Name {
		return pass("the leader key has another name")
	}
	if l.Meta.Session == "" {
		return wait("the leader key names this node but has no session: it never expires; " +
			"tanistctl failover --candidate NAME replaces it")
	}
	// That session belongs to an earlier run of this agent, which ended before this run began, or
	// to another agent. A store that comes back gives each session its whole ttl again, and a
	// request may have waited for that without failing.
	since := latest(v.Self.Started, v.Store.Refused).Add(v.Settings.RetryTimeout)
	end := since.Add(max(v.LongestTTL(now), publishedTTL(v, v.Self.Name)))
	if !v.Before(now, end) {
		return wait("the leader key names this node, but under a session that is not ours and has outlived its ttl: " +
			"waiting for it to expire; unless the DCS was restarted or restored, " +
			"look for a second agent with this name")
	}
	return wait("the leader key names this node, but under a session that is not ours: " +
		"waiting for it to expire").until(end)
}

// unreadyLeaderGrace is how long a running standby waits for a leader to report that it is a
// primary. The leader's agent may have died after the promotion. What its server acknowledges until
// the guard stops it must still reach a standby.
const unreadyLeaderGrace = time.Second

// followLeaderUnready waits for a leader that is not a running primary yet, or has no member key.
// After a second, a running standby asks the leader's server directly.
func followLeaderUnready(now time.Time, v *state.View) Verdict {
	l, m := v.OtherLeader(), v.LeaderMember()
	switch {
	case v.IsStandbyLeader():
		return pass("this node is the standby leader, and follows the remote primary")
	case l == nil:
		return wait("no leader is known")
	case m == nil && l.Meta.Session == "":
		return wait("the leader key names %q, which has no member key, and has no session: it never expires; "+
			"tanistctl failover --candidate NAME replaces it", l.Name)
	case m == nil:
		return wait("the leader %s has no member key", l.Name)
	case v.IsRunning() && !v.NeedsNewUpstream():
		return pass("the server runs, and streams from the right member")
	case state.IsRunningLeader(m) && m.Data.State == dcs.StateRunning && m.Data.Role != dcs.RolePromoted:
		return pass("the leader runs")
	case v.AcceptedLeader() != nil && v.Store.Problem != "":
		return pass("the leader is running in failsafe mode, and cannot update its member key")
	}
	asked := v.Rejoin.Since.Add(unreadyLeaderGrace)
	if v.IsStandby() && !v.Rejoin.Since.IsZero() && !v.Before(now, asked) {
		return pass("the leader does not report that it runs as primary: asking its server")
	}
	return wait("waiting for the leader %s to run as primary", l.Name)
}
