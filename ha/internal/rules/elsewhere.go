package rules

import "github.com/tanist-ha/tanist/ha/internal/state"

// misledBy says what somebody did to a standby that is misled.
func misledBy(v *state.View) string {
	if v.LacksStandbySignal() {
		return "somebody has deleted standby.signal"
	}
	return "somebody has made this standby stream from " + v.Local.Elsewhere.From
}
