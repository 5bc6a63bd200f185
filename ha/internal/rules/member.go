package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// memberRules leave the server of one paused member to its operator, while the rest of the cluster
// works as usual. The member is tagged nofailover, noloadbalance and nosync. Of the sections order,
// empty, vacant and follow, only the rules for maintenance mode apply to it.
var memberRules = []Rule{
	{"member.down", unlessPaused, memberDown},
	{"member.vacant", unlessPaused, memberVacant},
}

// PausedTag is the tag that a member of [Settings].PausedMembers publishes, with the value true,
// while its agent does no work on the server.
const PausedTag = "tanist_maintenance"

func memberApplies(_ time.Time, v *state.View) (bool, string) {
	return MemberPaused(v), "this member is not paused"
}

// memberDown leaves a stopped server stopped, and an empty data directory empty.
func memberDown(_ time.Time, v *state.View) Verdict {
	if v.IsRunning() {
		return pass("the server runs")
	}
	return wait("this member is paused, and its server stays down (hint: tanistctl resume %s --member %s)",
		v.Self.Scope, v.Self.Name)
}

// memberVacant keeps a paused member out of the election, even if no other member could lead.
func memberVacant(_ time.Time, v *state.View) Verdict {
	if !v.IsVacant() {
		return pass("there is a leader key")
	}
	return wait("nobody leads, and this member is paused (to let it lead: tanistctl resume %s --member %s)",
		v.Self.Scope, v.Self.Name)
}

// MemberPaused reports whether the pause of this member is in force. It is not while the member may
// lead or take writes, so the rules that keep one primary always apply. An operator's order is
// carried out as at any other time.
func MemberPaused(v *state.View) bool {
	return slices.Contains(v.Settings.PausedMembers, v.Self.Name) && v.Order == nil &&
		!v.Leads() && v.Lease.State != state.LeaseDoubt && !v.MayWrite()
}
