package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
)

// All members get the same dynamic configuration, so most of them publish the same notice.
func TestEqualNoticesShareOneLine(t *testing.T) {
	member := func(name, why string) dcs.Member {
		return dcs.Member{Name: name, Data: dcs.MemberData{TanistLeftOut: why}}
	}
	got := omittedSettingNotices(
		[]dcs.Member{member("a", "no jit"), member("b", ""), member("c", "no jit"), member("d", "no ssl")},
	)
	if diff := cmp.Diff([]string{"a, c: no jit", "d: no ssl"}, got); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}
