package operate

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

func TestOnlyOlderAgentsAreToldToUpgrade(t *testing.T) {
	isOlder := map[string]bool{"": true, "0.2.0": true, "0.4.0": true, "0.5.0": false, "0.10.0": false}
	for release, want := range isOlder {
		hint := unsupportedHint(dcs.Member{Data: dcs.MemberData{Tanist: release}}, 501)
		if strings.Contains(hint, "0.5.0 or newer") != want {
			t.Errorf("%q: %s", release, hint)
		}
	}
}
