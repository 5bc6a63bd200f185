package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
)

// TestLeftOutIsSaidOnce: all members get the same dynamic configuration, so most say the same of
// it.
func TestLeftOutIsSaidOnce(t *testing.T) {
	member := func(name, why string) dcs.Member {
		return dcs.Member{Name: name, Data: dcs.MemberData{TanistLeftOut: why}}
	}
	got := leftOut([]dcs.Member{member("a", "no jit"), member("b", ""), member("c", "no jit"), member("d", "no ssl")})
	if diff := cmp.Diff([]string{"a, c: no jit", "d: no ssl"}, got); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}
