package report

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

func TestFailedStartIsReportedUntilOneSucceeds(t *testing.T) {
	v := state.View{Self: state.Self{Name: "a"}}
	v.Local.Known, v.Local.StartFailures, v.Local.StartProblem = true, 1, "no pg_cron (hint: install it)"
	counts := map[postgres.Accepting]int{"": 1, postgres.AcceptingStarting: 1, postgres.AcceptingYes: 0}
	for accepting, want := range counts {
		v.Local.Obs = postgres.Observation{Accepting: accepting}
		if accepting != "" {
			v.Local.Obs.Postmaster = &postgres.Postmaster{}
		}
		all := healthFindings(&v)
		if len(all) != want || want > 0 && (all[0].Kind != finding.StartFails || all[0].Remedy != "install it") {
			t.Errorf("accepting %q: %v", accepting, all)
		}
	}
}

func TestOnlyLostSharedMemoryBlamesRemoveIPC(t *testing.T) {
	for cause, want := range map[string]bool{
		`could not open shared memory segment "/PostgreSQL.3012": No such file or directory`: true,
		"could not write init file": false,
	} {
		var v state.View
		v.Local.Obs.Ails = []postgres.Ailment{{Kind: postgres.SessionsFail, Cause: "new sessions fail: " + cause}}
		if f := healthFindings(&v)[0]; strings.Contains(f.Remedy, "RemoveIPC") != want {
			t.Errorf("%v", f)
		}
	}
}
