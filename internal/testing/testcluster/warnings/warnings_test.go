package warnings

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyKindsAreExempt(t *testing.T) {
	exempt := []string{
		"10:00:00 INFO: the store does not answer",
		"10:00:01 WARNING: the guard does not answer: replacing it guard=7 event=guard-silent",
		"10:00:02 WARNING: Commits will be delayed. event=state",
		"10:00:03 WARNING: Commits will be delayed. event=state",
	}
	faults := []string{
		"10:00:04 WARNING: restore_command does not answer event=restore-command-ended",
		"10:00:05 ERROR: Error communicating with DCS event=state",
		"10:00:06 WARNING: a longer name event=guard-silent-again",
	}
	var c Check
	c.Allow("level=WARNING event=state")
	if got := c.Unexpected(strings.Join(slices.Concat(exempt, faults), "\n")); !slices.Equal(got, faults) {
		t.Errorf("unexpected are %q", got)
	}
	const want = "exempted warnings: 1 with event=guard-silent, 2 with level=WARNING event=state"
	if got := c.Report(); got != want {
		t.Errorf("the report is %q", got)
	}
}
