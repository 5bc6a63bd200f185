package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
	"github.com/tanist-ha/tanist/internal/hinted"
)

// writeRecord writes the flight record of a node that starts. change may alter its last entry.
func writeRecord(t *testing.T, change func(*ha.RecordEntry)) string {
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
	return writeTempFile(t, text.String())
}

func writeTempFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "node.flight")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestReplay(t *testing.T) {
	const anyOutcome = "*"
	for name, c := range map[string]struct {
		file      string
		decisions bool
		err       string
		hinted    bool
		out       string // a pattern
	}{
		"no difference": {
			file: writeRecord(t, nil),
			out:  `(?s)^3 events of a in cluster demo, written by release 0\.0\.1; .*same as in the record\.\n$`,
		},
		"decisions": {
			file:      writeRecord(t, nil),
			decisions: true,
			out:       `(?m)^2026-08-01 02:00:00\.000\+00:00  [a-z]+\.[a-z-]+: `,
		},
		"another rule": {
			file: writeRecord(t, func(e *ha.RecordEntry) { e.Rule, e.Text = "start.gone", "it was so" }),
			err:  errDiffers.Error(),
			out: `(?s)first difference, in event 3, at 2026-08-01 02:00:02.*` +
				`recorded: start\.gone: it was so\n  now: .*what had happened: \{"Tick"`,
		},
		"of 732c243": {file: "../../ha/flight/testdata/732c243.flight", err: anyOutcome, out: `^[67]\d events of `},
		"of c1d8c39": {file: "../../ha/flight/testdata/c1d8c39.flight", err: anyOutcome, out: `^\d{2,} events of `},
		"of 858ce62": {file: "../../ha/flight/testdata/858ce62f.flight", err: anyOutcome, out: `^\d{2,} events of `},
		"of a7129f0": {file: "../../ha/flight/testdata/a7129f04.flight", err: anyOutcome, out: `^\d{2,} events of `},
		"of 7e98a92": {file: "../../ha/flight/testdata/7e98a92a.flight", err: anyOutcome, out: `^\d{2,} events of `},
		"of 318892b": {file: "../../ha/flight/testdata/318892b2.flight", err: anyOutcome, out: `^\d{2,} events of `},
		"of eed6450": {file: "../../ha/flight/testdata/eed64503.flight", err: anyOutcome, out: `^\d{2,} events of `},
		"missing":    {file: "nowhere.flight", err: "no such file", hinted: true},
		"empty":      {file: writeTempFile(t, ""), err: "is empty", hinted: true},
		"not a record": {
			file:   writeTempFile(t, "scope: demo\nname: n1\n"),
			err:    "is not a flight record: none of its 2 lines can be read",
			hinted: true,
		},
		"no checkpoint": {
			file:   writeTempFile(t, `{"At":"2026-08-01T02:00:00Z","Event":{"Tick":{}}}`),
			err:    "has no checkpoint",
			hinted: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			err := replay(&out, c.file, c.decisions)
			isWrong := (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err)
			if c.err != anyOutcome && isWrong {
				t.Errorf("error %v, want %q", err, c.err)
			}
			if (hinted.Hint(err) != "") != c.hinted {
				t.Errorf("a hint: %v", !c.hinted)
			}
			text := out.String()
			if !regexp.MustCompile(c.out).MatchString(text) || strings.Contains(text, "cannot be read") {
				t.Errorf("it prints\n%s", out.String())
			}
		})
	}
}
