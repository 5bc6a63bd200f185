package doctor

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestRemedyForAMissingGuard(t *testing.T) {
	for want, st := range map[string]*ha.Status{
		"without --unfenced": {Fence: "unfenced", Member: dcs.MemberData{TanistUnfenced: true}},
		"restart the agent":  {Fence: "the last order failed: no guard could be started", FenceDown: true},
		"remount /proc":      {Fence: "the last order failed: /proc hides it (hint: remount /proc)", FenceDown: true},
	} {
		if all := checkGuard(st).Findings; len(all) != 1 || !strings.Contains(all[0].Remedy, want) {
			t.Errorf("%s: got %+v, want the remedy %q", st.Fence, all, want)
		}
	}
}
