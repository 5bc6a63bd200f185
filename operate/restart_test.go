package operate

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

func TestRollingRestartLeavesOutTheKeeper(t *testing.T) {
	members := []dcs.Member{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	members[1].Data.TanistFindings = []finding.Finding{finding.New(finding.UpgradeKept, "b", "")}
	var noticed []string
	left := withoutKeeper(members, func(p Progress) { noticed = append(noticed, p.Member) })
	if !slices.Equal(namesOf(left), []string{"a", "c"}) || !slices.Equal(noticed, []string{"b"}) {
		t.Errorf("%q are restarted, with notices for %q", namesOf(left), noticed)
	}
}
