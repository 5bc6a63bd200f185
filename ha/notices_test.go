package ha

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// TestUnusableConfiguration: a document that Parse refuses is not in force, so it must not be kept for the next start, nor be written back.
func TestUnusableConfiguration(t *testing.T) {
	now := time.Unix(1000, 0)
	v := View{ConfigRaw: []byte(`{"ttl":30}`), Settings: DefaultSettings()}
	loaded := func(raw string) Loaded {
		return Loaded{Cluster: dcs.Cluster{Config: &dcs.Config{Raw: []byte(raw)}}}
	}
	bad := loaded(`{"ttl":"30s"}`)
	bad.Refused = "ttl must be a number"
	v = Fold(now, v, bad)
	v = Fold(now, v, loaded(`{"ttl":"30s"}`)) // read again, unchanged: it is not parsed anew
	if string(v.ConfigRaw) != `{"ttl":30}` || !strings.Contains(strings.Join(v.notices(now), "\n"), "ttl must be a number") {
		t.Errorf("in force: %s; notices: %q", v.ConfigRaw, v.notices(now))
	}
	good, s := loaded(`{"ttl":40}`), DefaultSettings()
	good.Settings = &s
	v = Fold(now, v, good)
	if string(v.ConfigRaw) != `{"ttl":40}` || len(v.settingsNotices()) > 0 {
		t.Errorf("in force: %s; notices: %q", v.ConfigRaw, v.settingsNotices())
	}
}

// TestForgottenPause: after an hour somebody is reminded that nobody takes over; a maintenance mode that ends by itself needs no reminder.
func TestForgottenPause(t *testing.T) {
	since := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := View{Self: Self{Name: "a", Scope: "demo"}, Settings: DefaultSettings(), Pause: PauseView{Read: since, Since: since}}
	if n := v.pauseNotices(since.Add(59 * time.Minute)); len(n) != 0 {
		t.Errorf("within the hour: %q", n)
	}
	if n := v.pauseNotices(since.Add(time.Hour)); len(n) != 1 || !strings.Contains(n[0], "since 2026-01-01T00:00:00+00:00") || !strings.Contains(n[0], "tanistctl resume demo") {
		t.Errorf("after it: %q", n)
	}
	v.Settings.PausedUntil = since.Add(5 * time.Hour)
	if n := v.pauseNotices(since.Add(2 * time.Hour)); len(n) != 0 {
		t.Errorf("with an end: %q", n)
	}
}
