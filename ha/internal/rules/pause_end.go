package rules

import (
	"bytes"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// isUnguardedAfterPause reports whether maintenance mode is over, and our server may still write
// without a fence. Until that ends, the end of the mode is not in effect here (safety 9.4).
func isUnguardedAfterPause(v *state.View) bool {
	return !v.Pause.Ended.IsZero() && v.MayWrite() && !v.IsGuarded()
}

// awaitsFence reports whether the fence lacks the end of our authority, and may still be armed.
func awaitsFence(now time.Time, v *state.View) bool {
	return !isFenceArmed(now, v) && v.Fence.Failures < state.MaxFenceAttempts
}

// primaryEndsPause reports whether our server may write, and it is for us to end maintenance mode
// now. That also holds after a write that has failed, as it may have reached the store.
func primaryEndsPause(now time.Time, v *state.View) bool {
	end := v.Settings.PausedUntil
	if end.IsZero() || v.Before(now, end) || !v.HoldsKey() || !v.MayWrite() {
		return false
	}
	return storeHasPause(v) && !leavesPauseUnended(v) && !pauseKeepsPromotedServer(v)
}

// mayHaveEndedPause reports whether a write that ends maintenance mode may be on its way to the
// DCS. An agent that has first seen the mode after its end time does not know what its predecessor
// has sent.
func mayHaveEndedPause(v *state.View) bool {
	return !latest(v.Pause.Internal.ConfigSent, v.Pause.Read).Before(v.Settings.PausedUntil)
}

// hasReadSincePauseEnd reports whether the DCS answers, and was read after the end time of
// maintenance mode.
func hasReadSincePauseEnd(v *state.View) bool {
	return v.Store.Problem == "" && !v.Store.Sent.Before(v.Settings.PausedUntil)
}

// readBeforePauseEnd reads the DCS, unless other rules are doing that, or the DCS does not answer.
func readBeforePauseEnd(v *state.View) Verdict {
	if s := &v.Store; s.Problem != "" || s.Urgent || !v.IsLaneFree(state.LaneStore) {
		return pass("the DCS has to be read first")
	}
	return act("maintenance mode has reached its end time: checking for an extension", state.LoadCluster{})
}

// leavesPauseUnended reports whether the agent is shutting down, and a read shows that its last
// write has failed. A store may refuse writes for long, as a full etcd does.
func leavesPauseUnended(v *state.View) bool {
	return !v.Shutdown.IsZero() && !v.Store.WriteFailed.IsZero() && !v.Store.Urgent && v.IsLaneFree(state.LaneStore)
}

// pauseKeepsPromotedServer reports whether the end of maintenance mode would rewind a server that
// was promoted by hand.
func pauseKeepsPromotedServer(v *state.View) bool {
	return v.Settings.StandbyCluster && takeover.PromotedByHand(v.Store.Cluster) != ""
}

// storeHasPause reports whether the dynamic configuration has maintenance mode or its end time. An
// embedding program may set them too.
func storeHasPause(v *state.View) bool {
	c := v.Store.Cluster.Config
	return c != nil && !bytes.Equal(withoutPause(c.Raw), c.Raw)
}

// resumeConfigWrite writes the dynamic configuration without maintenance mode.
func resumeConfigWrite(v *state.View) state.WriteConfig {
	c := v.Store.Cluster.Config
	return state.WriteConfig{Prev: c.Version, Raw: withoutPause(c.Raw)}
}

func withoutPause(config []byte) []byte {
	// This cannot fail: the document was already parsed as an object.
	raw, _, _ := document.Patch(config, []byte(`{"pause":null,"tanist":{"pause_until":null}}`))
	return raw
}

// pausedLeader is the member that may still accept writes when maintenance mode has reached its end
// time without a leader.
func pausedLeader(now time.Time, v *state.View) writers {
	return writers{members: lastLeader(now, v), since: latest(v.Vacancy.Since, v.Settings.PausedUntil)}
}
