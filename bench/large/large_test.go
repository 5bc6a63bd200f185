//go:build linux

package large

import (
	"encoding/xml"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestSteps(t *testing.T) {
	lines := strings.Split(`2026-01-01 10:00:00.000 UTC [1] LOG:  received fast shutdown request
2026-01-01 10:01:01.000 UTC [2] LOG:  checkpoint complete: wrote 70000 buffers (53.4%)
2026-01-01 10:01:02.000 UTC [1] LOG:  received fast shutdown request
2026-01-01 10:01:02.400 UTC [2] LOG:  checkpoint complete: wrote 66001 buffers (50.4%)
2026-01-01 10:01:02.400 UTC [2] LOG:  checkpoint starting: shutdown immediate
2026-01-01 10:01:02.600 UTC [2] LOG:  checkpoint complete: wrote 812 buffers (0.6%)
2026-01-01 10:01:02.700 UTC [1] LOG:  database system is shut down
2026-01-01 10:01:02.750 UTC [3] LOG:  received promote request
2026-01-01 10:01:02.900 UTC [4] LOG:  database system is ready to accept connections`, "\n")
	since := time.Date(2026, 1, 1, 10, 1, 0, 0, time.Local)
	got, err := parseSteps(lines, since)
	want := steps{Signal: 2, Sessions: 0.4, Shutdown: 0.2, Between: 0.15, Promotion: 0.15, Pages: 812}
	if diff := cmp.Diff(want, got, cmpopts.EquateApprox(0, 1e-9)); diff != "" || err != nil {
		t.Errorf("%v; want -, got +:\n%s", err, diff)
	}
	if _, err := parseSteps(lines[:7], since); err == nil {
		t.Error("a missing promotion is no error")
	}
}

func TestThroughput(t *testing.T) {
	commits, err := parseTransactions("0 1 9 0 99 900000 5\n1 1 9 0 100 1 5\n0 2 9 0 102 5 5\n1 2 9 0 103 2 5\n")
	if got := perSecond(commits, time.Unix(100, 0), time.Unix(103, 5e8)); !slices.Equal(got, []int{1, 0, 1}) {
		t.Errorf("commits a second: %v, %v", got, err)
	}
	if _, err := parseTransactions("0 1 failed 0 99 900000\n"); err == nil {
		t.Error("a failed transaction counts as a commit")
	}
}

func TestReport(t *testing.T) {
	results := []result{
		{plan: plan{asynchronous, switchover, tanist, 1}, Outage: 1, Throughput: []int{5, 1}},
		{plan: plan{asynchronous, switchover, patroni, 1}, Outage: 4, Throughput: []int{5, 0, 2}},
	}
	var out strings.Builder
	if err := report(&out, results); err != nil || !strings.Contains(out.String(), "| 0.25 |") {
		t.Errorf("%v\n%s", err, &out)
	}
	var svg struct {
		Panels []struct{} `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(picture(results)), &svg); err != nil || len(svg.Panels) != 2 {
		t.Errorf("the picture has %d panels: %v", len(svg.Panels), err)
	}
	results[0].Lost = 1
	if report(io.Discard, results) == nil {
		t.Error("a lost row is no error")
	}
}

func TestSystemsTakeTurnsToGoFirst(t *testing.T) {
	o := options{rounds: 2, members: 3, modes: "strict", events: "switchover", patroni: "somewhere"}
	plans, err := o.plans()
	want := []plan{
		{strict, switchover, tanist, 1}, {strict, switchover, patroni, 1},
		{strict, switchover, patroni, 2}, {strict, switchover, tanist, 2},
	}
	if !slices.Equal(plans, want) || err != nil {
		t.Errorf("got %v, %v", plans, err)
	}
	o.members = 2
	if _, err := o.plans(); err == nil {
		t.Error("strict mode is accepted with a single standby")
	}
}
