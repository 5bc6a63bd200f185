package reach

import (
	"errors"
	"testing"
)

func TestErrorsOfOtherSystems(t *testing.T) {
	hints := Hints{{"connection refused", "nothing listens"}}
	for text, want := range map[string]string{
		"connect: connection refused": "nothing listens",
		"connectex: No connection could be made because the target machine actively refused it.": "nothing listens",
		"connectex: A socket operation was attempted to an unreachable network.":                 Unreachable,
		"connect: operation timed out": Unreachable,
	} {
		if got := hints.For(errors.New(text)); got != want {
			t.Errorf("%s: the hint is %q, want %q", text, got, want)
		}
	}
}
