package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/hinted"
)

func TestPrintErrorKeepsAllWords(t *testing.T) {
	a, b, c := errors.New("a"), errors.New("b"), errors.New("c")
	twoCauses := fmt.Errorf("%w (%w)", a, b)
	for _, test := range []struct {
		err  error
		want string
	}{
		{errors.Join(errors.Join(a, b), c), "tanist: a\ntanist: b\ntanist: c\n"},
		{twoCauses, "tanist: a (b)\n"},
		{errors.Join(fmt.Errorf("read: %w", twoCauses), c), "tanist: read: a (b)\ntanist: c\n"},
		{fmt.Errorf("write: %w", errors.Join(a, b)), "tanist: write: a\nb\n"},
		{hinted.Wrap(twoCauses, "try again"), "tanist: a (b)\n        try again\n"},
	} {
		var got strings.Builder
		if printError(&got, test.err); got.String() != test.want {
			t.Errorf("got %q, want %q", got.String(), test.want)
		}
	}
}
