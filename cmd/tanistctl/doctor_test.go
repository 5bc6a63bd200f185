package main

import (
	"bufio"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
)

// unreadableStore fails each read with err, or is empty.
type unreadableStore struct {
	dcs.Backend
	err error
}

func (s unreadableStore) Read(context.Context, string) (dcs.Snapshot, error) {
	return dcs.Snapshot{}, s.err
}

func (unreadableStore) Close() error { return nil }

func TestDoctorExitCodes(t *testing.T) {
	for _, c := range []struct {
		line  string
		store error
		code  int
		says  string
	}{
		{"doctor --help", nil, 0, "Nagios"},
		{"doctor demo", dcs.ErrUnavailable, 2, "CRITICAL: cluster demo: the DCS cannot be read"},
		{"doctor demo -f json", dcs.ErrUnavailable, 2, `"status": "CRITICAL"`},
		{"doctor demo", nil, 3, "there is no cluster demo"},
		{"doctor demo -f xml", nil, 3, "invalid value for --format"},
		{"doctor demo other", nil, 3, "Usage:"},
		{"doctor --nothing", nil, 3, "unknown flag"},
		{"--nothing=1 doctor", nil, 3, "unknown flag"},
		{"list --nothing", nil, 2, "unknown flag"},
	} {
		var out strings.Builder
		a := &app{
			in: bufio.NewReader(strings.NewReader("")), out: &out, err: &out, now: time.Now,
			cfg: &config.Config{},
			connect: func(context.Context, *config.Config) (dcs.Backend, error) {
				return unreadableStore{err: c.store}, nil
			},
		}
		code := a.run(t.Context(), strings.Fields(c.line))
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: exit status %d, want %d and %q:\n%s", c.line, code, c.code, c.says, out.String())
		}
	}
}

func TestLifeLeftOfACertificate(t *testing.T) {
	now := time.Date(2026, 8, 1, 12, 0, 0, 0, time.UTC)
	for want, notAfter := range map[string]time.Time{
		"expired":         now.Add(-time.Second),
		"2 days left":     now.Add(71 * time.Hour),
		"does not expire": time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	} {
		if got := lifeLeft(notAfter, now); got != want {
			t.Errorf("until %s: %q, want %q", notAfter, got, want)
		}
	}
}
