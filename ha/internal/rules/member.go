package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// memberRules apply to a member that was paused with tanistctl pause --member. Its agent leaves the
// server to the operator, while the rest of the cluster works as usual. The member counts as tagged
// nofailover, noloadbalance and nosync. In the sections order, empty, vacant and follow, it uses
// only those rules that also apply in maintenance mode.
var memberRules = []Rule{
	{"member.config", unlessPaused, memberConfig},
	{"member.down", unlessPaused, memberDown},
	{"member.vacant", unlessPaused, memberVacant},
}

func memberApplies(_ time.Time, v *state.View) (bool, string) {
	return MemberPaused(v), "this member is not paused"
}

// memberConfig writes /config from a paused member if that key is missing, as pause.config does. A
// paused member never becomes the leader, and without /config the member could not be resumed.
func memberConfig(now time.Time, v *state.View) Verdict { return pauseConfig(now, v) }

// memberDown leaves a stopped server stopped, and an empty data directory empty.
func memberDown(_ time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	return wait("this member is paused, and its server stays down (hint: tanistctl resume %s --member %s)",
		v.Self.Scope, v.Self.Name)
}

// memberVacant keeps a paused member out of the election, even if no other member could take over.
func memberVacant(_ time.Time, v *state.View) Verdict {
	if !v.IsVacant() {
		return pass("there is a leader key")
	}
	return wait("there is no leader, and this member is paused (to make it eligible: tanistctl resume %s --member %s)",
		v.Self.Scope, v.Self.Name)
}
