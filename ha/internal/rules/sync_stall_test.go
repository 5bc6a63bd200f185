package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

// loadedPrimary is a primary under load whose standbys are preferred in the order b, c, d.
func loadedPrimary(settings settings.SyncSettings, members ...string) *fakeSyncPrimary {
	p := newFakePrimary(settings, members...)
	for i := range p.v.Store.Cluster.Members {
		p.v.Store.Cluster.Members[i].Data.Tags = map[string]any{"sync_priority": float64(9 - i)}
	}
	p.writes = true
	p.run(time.Second)
	return p
}

//evidence:c17
func TestStalledStandbyIsReplaced(t *testing.T) {
	priority, quorum := synchronous.Priority, synchronous.Quorum
	for name, tt := range map[string]struct {
		settings               settings.SyncSettings
		members, still         string
		names, voters, noticed string
	}{
		"one of two":          {settings.SyncSettings{Mode: priority}, "b c", "b", "c", "c", "b"},
		"strict":              {settings.SyncSettings{Mode: priority, Strict: true}, "b c", "b", "c", "c", "b"},
		"two of three":        {settings.SyncSettings{Mode: priority, Count: 2}, "b c d", "b", "2 (c,d)", "c,d", "b"},
		"the next one, too":   {settings.SyncSettings{Mode: priority}, "b c d", "b c", "d", "d", "b"},
		"a quorum of all":     {settings.SyncSettings{Mode: quorum, Count: 2}, "b c", "b", "ANY 1 (c)", "c", "b"},
		"a quorum without it": {settings.SyncSettings{Mode: quorum}, "b c", "b", "ANY 1 (b,c)", "b,c", ""},
		"the only one":        {settings.SyncSettings{Mode: priority}, "b", "b", "b", "b", ""},
		"all":                 {settings.SyncSettings{Mode: priority}, "b c", "b c", "b", "b", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := loadedPrimary(tt.settings, strings.Fields(tt.members)...)
			p.stalled = strings.Fields(tt.still)
			p.run(state.StallTimeout + time.Second)
			p.want(t, tt.names, tt.voters)
			if got, _, _ := strings.Cut(Member(&p.v).TanistStandbys, " "); got != tt.noticed {
				t.Errorf("the member key says %q", Member(&p.v).TanistStandbys)
			}
			p.run(time.Minute)
			p.want(t, tt.names, tt.voters)
		})
	}
}

func TestStandbyIsNotReplacedWithoutCause(t *testing.T) {
	for name, happen := range map[string]func(*fakeSyncPrimary){
		"no commit waits": func(p *fakeSyncPrimary) { p.writes, p.stalled = false, []string{"b"} },
		"the other is cut off a moment later": func(p *fakeSyncPrimary) {
			p.stalled = []string{"b"}
			p.run(time.Second)
			p.stalled = []string{"b", "c"}
		},
		"the other may not be synchronous": func(p *fakeSyncPrimary) {
			p.stalled, p.v.Store.Cluster.Members[1].Data.Tags["nosync"] = []string{"b"}, true
		},
		"it is slow": func(p *fakeSyncPrimary) {
			p.stalled = []string{"b"}
			for range 10 {
				p.run(state.StallTimeout / 2)
				p.senders[0].Flush++
			}
			p.stalled = nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := loadedPrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b", "c")
			happen(p)
			p.run(2 * state.StallTimeout)
			p.want(t, "b", "b")
		})
	}
}

// TestFlappingLink checks that the preferred standby returns only after its link has worked for a
// while, or when it is the last one.
func TestFlappingLink(t *testing.T) {
	p := loadedPrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b", "c")
	for range 4 {
		p.stalled = []string{"b"}
		p.run(2 * state.StallTimeout)
		p.stalled = nil
		p.run(state.StallProbation / 2)
		p.want(t, "c", "c")
	}
	p.run(state.StallProbation)
	p.want(t, "b", "b")

	p.stalled = []string{"b"}
	p.run(2 * state.StallTimeout)
	p.stalled = nil
	p.disconnect("c")
	p.run(time.Second)
	p.want(t, "b", "b")
}

// TestStallBeforeTheListIsInForce checks that a new agent does not wait for the stalled standby to
// confirm the list.
func TestStallBeforeTheListIsInForce(t *testing.T) {
	p := loadedPrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b", "c")
	p.stalled, p.v.Sync, p.v.Standbys = []string{"b"}, state.SyncView{}, nil
	p.run(state.StallTimeout + time.Second)
	p.want(t, "c", "c")
}

// TestSecondStallDuringProbation checks that the standby that was replaced is back, and its
// successor stalls.
func TestSecondStallDuringProbation(t *testing.T) {
	p := loadedPrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b", "c")
	p.stalled = []string{"b"}
	p.run(2 * state.StallTimeout)
	p.want(t, "c", "c")
	p.stalled = []string{"c"}
	p.run(2 * state.StallTimeout)
	p.want(t, "b", "b")
}

// TestHeldReplay has standbys that flush and do not replay. The settings do not show remote_apply.
func TestHeldReplay(t *testing.T) {
	priority := settings.SyncSettings{Mode: synchronous.Priority}
	quorum := settings.SyncSettings{Mode: synchronous.Quorum}
	two := settings.SyncSettings{Mode: synchronous.Priority, Count: 2}
	for name, tt := range map[string]struct {
		settings               settings.SyncSettings
		applies                bool
		members, held          string
		names, voters, blocked string
	}{
		"one of two":             {priority, true, "b c", "b", "c", "c", ""},
		"the next one, too":      {priority, true, "b c d", "b c", "d", "d", ""},
		"the only one":           {priority, true, "b", "b", "b", "b", "replay on b "},
		"all":                    {priority, true, "b c", "b c", "b", "b", "replay on b "},
		"one of two that must":   {two, true, "b c", "c", "2 (b,c)", "b,c", "replay on c "},
		"no commit waits for it": {priority, false, "b c", "b", "b", "b", ""},
		"a quorum without it":    {quorum, true, "b c", "b", "ANY 1 (b,c)", "b,c", ""},
		"all of a quorum":        {quorum, true, "b c", "b c", "ANY 1 (b,c)", "b,c", "replay on b, c "},
	} {
		t.Run(name, func(t *testing.T) {
			p := loadedPrimary(tt.settings, strings.Fields(tt.members)...)
			p.applies, p.held = tt.applies, strings.Fields(tt.held)
			p.run(2*state.StallTimeout + report.BlockedCommitsGrace)
			p.steps = nil
			p.run(time.Minute)
			p.want(t, tt.names, tt.voters)
			if len(p.steps) > 0 {
				t.Errorf("the list has changed again: %+v", p.steps)
			}
			if got := report.CommitsBlocked(&p.v); !strings.Contains(got, tt.blocked) || tt.blocked == "" && got != "" {
				t.Errorf("the report is %q, want %q", got, tt.blocked)
			}
		})
	}
}

// TestReturnAfterHeldReplay checks that the standby is chosen again when it replays, and also
// without that if commits would otherwise have no copy.
func TestReturnAfterHeldReplay(t *testing.T) {
	for name, happen := range map[string]func(*fakeSyncPrimary){
		"it replays":     func(p *fakeSyncPrimary) { p.held = nil },
		"it is the last": func(p *fakeSyncPrimary) { p.disconnect("c") },
	} {
		t.Run(name, func(t *testing.T) {
			p := loadedPrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b", "c")
			p.applies, p.held = true, []string{"b"}
			p.run(2 * state.StallTimeout)
			p.want(t, "c", "c")
			happen(p)
			p.run(state.StallProbation + time.Second)
			p.want(t, "b", "b")
		})
	}
}
