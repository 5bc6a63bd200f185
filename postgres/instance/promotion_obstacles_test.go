package instance

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// A standby reports what would make its promotion fail, without a reload and without running
// pre_promote, and stops reporting it after the repair.
//
//tier:newest
func TestStandbyReportsObstaclesToItsPromotion(t *testing.T) {
	b := newPrimary(t, testConfig(t, needServer(t), "a")).newStandby("b")
	await := func(kind postgres.AilmentKind, text string, want bool) {
		t.Helper()
		b.eventually(string(kind), func(o postgres.Observation) bool {
			return o.SQL != nil && want == slices.ContainsFunc(o.Ails, func(a postgres.Ailment) bool {
				return a.Kind == kind && strings.Contains(a.Cause, text)
			})
		})
	}
	base := b.conf.Path(".base.conf")
	sound, err := os.ReadFile(base)
	b.must(err)
	for _, line := range []string{"work_mme = 8MB", "???", "include 'missing.conf'"} {
		b.must(os.WriteFile(base, []byte(string(sound)+"\n"+line+"\n"), 0o600))
		await(postgres.ReloadsIgnored, ".base.conf:", true)
		b.must(os.WriteFile(base, sound, 0o600))
		await(postgres.ReloadsIgnored, "", false)
	}

	script := filepath.Join(t.TempDir(), "fence")
	s := b.settings()
	s.PrePromote = script + " node1"
	b.configure(s)
	await(postgres.PrePromoteMissing, "", true)
	b.must(os.WriteFile(script, []byte("#!/bin/sh\ntouch \"$0.ran\"\n"), 0o700))
	await(postgres.PrePromoteMissing, "", false)
	if _, err := os.Stat(script + ".ran"); err == nil {
		t.Error("pre_promote was run")
	}
}
