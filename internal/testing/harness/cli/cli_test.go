package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestExitCodesAndMessages(t *testing.T) {
	run := func(_ context.Context, args []string, _, errOut io.Writer) error {
		flags := NewFlagSet("demo", errOut)
		code := flags.Int("code", 0, "exit code")
		fail := flags.Bool("fail", false, "return an error")
		if err := Parse(flags, args); err != nil {
			return WithCode(7, err)
		}
		if *fail {
			return WithCode(*code, errors.New("failed"))
		}
		return WithCode(*code, nil)
	}
	commands := []Command{{Name: "demo", Summary: "an example", Run: run}}
	for _, tc := range []struct {
		args   string
		code   int
		output string // a part of the output; empty if there must be none
	}{
		{"", 0, "an example"},
		{"-h", 0, "an example"},
		{"other", 2, `no command "other"`},
		{"demo", 0, ""},
		{"demo -h", 0, "Usage of demo"},
		{"demo -unknown", 2, "not defined: -unknown"},
		{"demo -fail", 1, "demo: failed\n"},
		{"demo -fail -code 3", 3, "demo: failed\n"},
		{"demo -code 4", 4, ""},
	} {
		var out strings.Builder
		code := program{"bench", commands, nil}.dispatch(t.Context(), strings.Fields(tc.args), &out, &out)
		if code != tc.code || !strings.Contains(out.String(), tc.output) || tc.output == "" && out.Len() > 0 {
			t.Errorf("bench %s: exit code %d and %q, want %d and %q", tc.args, code, &out, tc.code, tc.output)
		}
	}
}
