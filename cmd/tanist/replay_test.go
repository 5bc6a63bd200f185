package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
)

// recorded writes the flight record of a node that starts; change may alter its last entry.
func recorded(t *testing.T, change func(*ha.RecordEntry)) string {
	t.Helper()
	m := ha.NewMachine(ha.Self{Name: "a", Scope: "demo", Release: "0.0.1"}, ha.DefaultSettings(), nil, nil)
	now, start := time.Date(2026, 8, 1, 2, 0, 0, 0, time.UTC), m.Checkpoint()
	var text strings.Builder
	for i := range 3 {
		began, _ := m.Step(now, ha.Tick{})
		e := m.Entry(now, ha.Tick{}, began, start)
		if i == 2 && change != nil {
			change(&e)
		}
		line, err := flight.Encode(e)
		if err != nil {
			t.Fatal(err)
		}
		text.Write(line)
		now, start = now.Add(time.Second), nil
	}
	return written(t, text.String())
}

func written(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "node.flight")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestReplay(t *testing.T) {
	for name, c := range map[string]struct {
		file      string
		decisions bool
		err       string
		hinted    bool
		out       string // a pattern
	}{
		"the same": {recorded(t, nil), false, "", false, `(?s)^3 events of a in cluster demo, written by release 0\.0\.1; .*comes out the same\.\n$`},
		"a story":  {recorded(t, nil), true, "", false, `(?m)^2026-08-01 02:00:00\.000\+00:00  [a-z]+\.[a-z-]+: `},
		"another rule": {recorded(t, func(e *ha.RecordEntry) { e.Rule, e.Text = "start.gone", "it was so" }), false, errDiffers.Error(), false,
			`(?s)first difference, in event 3, at 2026-08-01 02:00:02.*recorded: start\.gone: it was so\n  now: .*what had happened: \{"Tick"`},
		"of 732c243":    {"../../ha/flight/testdata/732c243.flight", false, "*", false, `^[67]\d events of `},
		"of c1d8c39":    {"../../ha/flight/testdata/c1d8c39.flight", false, "*", false, `^\d{2,} events of `},
		"nowhere":       {"nowhere.flight", false, "no such file", true, ""},
		"empty":         {written(t, ""), false, "is empty", true, ""},
		"something":     {written(t, "scope: demo\nname: n1\n"), false, "is not a flight record: none of its 2 lines can be read", true, ""},
		"no checkpoint": {written(t, `{"At":"2026-08-01T02:00:00Z","Event":{"Tick":{}}}`), false, "has no checkpoint", true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			err := replay(&out, c.file, c.decisions)
			if c.err != "*" && (err == nil) != (c.err == "") || err != nil && c.err != "*" && !strings.Contains(err.Error(), c.err) {
				t.Errorf("error %v, want %q", err, c.err)
			}
			if advice := (*hinted)(nil); errors.As(err, &advice) != c.hinted {
				t.Errorf("a hint: %v", !c.hinted)
			}
			if !regexp.MustCompile(c.out).MatchString(out.String()) || strings.Contains(out.String(), "cannot be read") {
				t.Errorf("it prints\n%s", out.String())
			}
		})
	}
}
