package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func TestMayWriteDuringSlowReads(t *testing.T) {
	type obs = postgres.Observation
	pm, other := &postgres.Postmaster{PID: 1}, &postgres.Postmaster{PID: 2}
	inRecovery, promoted := &postgres.SQLFacts{InRecovery: true}, &postgres.SQLFacts{}
	standby := obs{DataDir: postgres.DataDirReady, Postmaster: pm, Standby: true, SQL: inRecovery}
	requested := standby
	requested.PromotionAsked = true
	slow := func(p *postgres.Postmaster, sql *postgres.SQLFacts) obs {
		return obs{DataDir: postgres.DataDirUnreadable, ReadTimedOut: true, Postmaster: p, SQL: sql}
	}
	for name, c := range map[string]struct {
		seen     []obs
		told     postgres.Postmaster
		mayWrite bool
	}{
		"seen in recovery":              {seen: []obs{standby, slow(pm, nil), slow(pm, nil)}},
		"never seen":                    {seen: []obs{slow(pm, nil)}, mayWrite: true},
		"another postmaster":            {seen: []obs{standby, slow(other, nil)}, mayWrite: true},
		"told to promote":               {seen: []obs{standby, slow(pm, nil)}, told: *pm, mayWrite: true},
		"told by an earlier agent":      {seen: []obs{requested, slow(pm, inRecovery)}, mayWrite: true},
		"promoted by hand, then silent": {seen: []obs{standby, slow(pm, promoted), slow(pm, nil)}, mayWrite: true},
	} {
		v, now := &View{}, time.Unix(1000, 0)
		v.Local.PromotionAsked = c.told
		for _, o := range c.seen {
			Observed{Sent: now, Observation: o}.fold(now, v)
		}
		if v.MayWrite() != c.mayWrite {
			t.Errorf("%s: MayWrite is %v", name, v.MayWrite())
		}
	}
}

func TestUncheckedSettingsAreConfiguredAgain(t *testing.T) {
	v, now := &View{}, time.Unix(1000, 0)
	for range 2 {
		Observed{Sent: now, Observation: postgres.Observation{ConfigureAgain: true}}.fold(now, v)
	}
	if c := v.Configured; c.Version != c.Done+1 {
		t.Errorf("version %d is wanted, and %d is applied", c.Version, c.Done)
	}
}
