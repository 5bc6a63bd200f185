package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// Without the mode nobody would replace a synchronous standby that is lost during the demotion.
func TestPrimaryKeepsItsModeUntilItIsDemoted(t *testing.T) {
	now, v := time.Unix(1, 0), &View{}
	observe := func(inRecovery bool) {
		Observed{Sent: now, Observation: postgres.Observation{
			Postmaster: &postgres.Postmaster{PID: 1}, SQL: &postgres.SQLFacts{InRecovery: inRecovery},
		}}.fold(now, v)
	}
	v.Settings.Sync.Mode = synchronous.Quorum
	observe(false)
	FoldSettings(now, v, settings.Settings{StandbyCluster: true})
	observe(false)
	if v.Settings.Sync.Mode != synchronous.Quorum {
		t.Errorf("the primary has the mode %v", v.Settings.Sync.Mode)
	}
	if observe(true); v.Settings.Sync.On() {
		t.Errorf("the standby has the mode %v", v.Settings.Sync.Mode)
	}
}
