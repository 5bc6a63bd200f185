package main

import (
	"strings"
	"testing"
)

func TestFlagValues(t *testing.T) {
	for _, c := range []struct{ command, flag, text, want, refusal string }{
		{"upgrade", "new-version", "17", "17", ""},
		{"upgrade", "new-version", "017", "17", ""},
		{"upgrade", "new-version", "018", "18", ""},
		{"upgrade", "new-version", "18.5", "", "major version, such as 18"},
		{"upgrade", "new-version", "v19", "", "major version, such as 19"},
		{"upgrade", "new-version", "", "", "major version, such as 17"},
		{"upgrade", "timeout", "5min", "5m0s", ""},
		{"upgrade", "timeout", "-5m", "", "not a duration"},
		{"upgrade", "keeper", "", "", "it is empty"},
		{"restore", "timeline", "10", "10", ""},
		{"restore", "timeline", "0x10", "16", ""},
		{"restore", "timeline", "00000009", "9", ""},
		{"restore", "timeline", "00000010", "", "means timeline 16"},
		{"restore", "timeline", "0000000A", "", "means timeline 10"},
		{"restore", "timeline", "latest", "", "must be a whole number"},
		{"restore", "timeline", "-1", "", "must not be negative"},
		{"restore", "timeline", "4294967296", "", "out of range"},
		{"restore", "backup", "", "", "it is empty"},
		{"demote-cluster", "port", "05432", "5432", ""},
		{"explain", "events", "010", "10", ""},
		{"list", "watch", "0.5", "0.5", ""},
		{"list", "watch", "2s", "", "must be a number"},
		{"switchover", "site", "", "", "it is empty"},
		{"switchover", "site", " ", "", "it is empty"},
		{"switchover", "site", "tokyo", "tokyo", ""},
		{"switchover", "candidate", "", "", ""},
		{"pause", "member", "", "", "it is empty"},
		{"restart", "pg-version", "", "", ""},
	} {
		cmd, _, err := new(app).root().Find([]string{c.command})
		if err != nil {
			t.Fatal(err)
		}
		err = cmd.Flags().Set(c.flag, c.text)
		got := cmd.Flags().Lookup(c.flag).Value.String()
		isRefused := err != nil && c.refusal != "" && strings.Contains(err.Error(), c.refusal)
		if !isRefused && (err != nil || c.refusal != "" || got != c.want) {
			t.Errorf("%s --%s %q: got %q, %v; want %q", c.command, c.flag, c.text, got, err, c.want+c.refusal)
		}
	}
}
