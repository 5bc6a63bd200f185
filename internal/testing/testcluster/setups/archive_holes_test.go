//go:build linux

package setups

import (
	"slices"
	"testing"
)

func TestFilesUpTo(t *testing.T) {
	const history = "1\t0/30000A0\tno recovery target\n\n2\t0/3000F00\tno recovery target\n"
	got, err := filesUpTo("000000030000000000000004", history)
	want := []string{
		"000000010000000000000001", "000000010000000000000002",
		"00000002.history",
		"00000003.history", "000000030000000000000003", "000000030000000000000004",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
