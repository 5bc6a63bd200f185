//go:build linux

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/campaigns/faults/check"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// This test runs a part of `make faults`.
func TestShortRunKeepsGuarantees(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	out, code := runCampaign(t, "-faults", "40", "-for", "30s", "-seed", "1")
	if code != 0 {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// This test runs a part of `make faults-synchronous`. The independent checker must accept the
// acknowledgement log, and reject it after a row that never existed is added.
//
//evidence:c17
func TestShortSynchronousRunLosesNoRows(t *testing.T) {
	t.Parallel()
	acks := t.TempDir()
	out, code := runCampaign(t, "-mode", "synchronous", "-faults", "40", "-for", "1m", "-seed", "1", "-acks", acks)
	if code != 0 {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	logs, err := filepath.Glob(acks + "/*.log")
	if err != nil || len(logs) == 0 {
		t.Fatalf("no log of acknowledgements: %v", err)
	}
	var report bytes.Buffer
	if code := check.Run(logs, &report, &report); code != 0 {
		t.Errorf("check: exit code %d:\n%s", code, &report)
	}
	ackLines, err := os.ReadFile(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(logs[0], append([]byte("ack 99 1 n1 1 1 2\n"), ackLines...), 0o644); err != nil {
		t.Fatal(err)
	}
	report.Reset()
	code = check.Run(logs, &report, &report)
	if code != 1 || !strings.Contains(report.String(), "LOST: line 1: writer 99") {
		t.Errorf("check of a log with a lost row: exit code %d:\n%s", code, &report)
	}
}

// The leader's agent is away for longer than the ttl, and nothing stops its server. The campaign
// must detect that.
func TestUnfencedLeaderIsDetected(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	seed := uint64(1)
	for ; ; seed++ {
		faults := planRounds(seed, 1, []kind{kindOf("agent-killed")})[0].Faults
		if len(faults) == 1 && faults[0].Node == 0 && faults[0].For > longFault.from {
			break
		}
	}
	out, code := runCampaign(t,
		"-faults", "1", "-kind", "agent-killed", "-seed", fmt.Sprint(seed), "-sabotage", "no-guard")
	if code != 1 || !bytes.Contains(out, []byte("two servers acknowledged")) {
		t.Errorf("exit code %d, want 1:\n%s", code, out)
	}
}

func runCampaign(t *testing.T, args ...string) (out []byte, code int) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	var text bytes.Buffer
	args = append(args, "-logs", t.ArtifactDir(), "-pg-bin", pgtest.BinDir(t))
	code, err := run(t.Context(), args, &text, t.Output())
	if missing := (*testcluster.MissingError)(nil); errors.As(err, &missing) {
		pgtest.Missing(t, missing.Error())
	}
	if err != nil {
		t.Error(err)
	}
	return text.Bytes(), code
}

func TestPlanIsReproducibleAndCoversAllKinds(t *testing.T) {
	all := planRounds(7, 500, kinds)
	if diff := cmp.Diff(all[:100], planRounds(7, 100000, kinds)[:100]); diff != "" {
		t.Errorf("more faults change the first rounds:\n%s", diff)
	}
	count := map[string]int{}
	archive, restarted, two := 0, 0, 0
	for _, r := range all {
		for _, f := range r.Faults {
			count[f.Kind]++
		}
		if r.Archive {
			archive++
		}
		if r.Restarted {
			restarted++
		}
		if len(r.Faults) == 2 {
			two++
			a, b := r.Faults[0], r.Faults[1]
			if needDifferentNodes(kindOf(a.Kind), kindOf(b.Kind)) && a.Node == b.Node {
				t.Errorf("round %d combines faults outside the guarantees: %+v", r.N, r)
			}
		}
	}
	for _, k := range kinds {
		if count[k.name] < 500/len(kinds)-1 {
			t.Errorf("%d of 500 faults are %s", count[k.name], k.name)
		}
	}
	if least := len(all) / 4; min(archive, restarted, two) < least {
		t.Errorf("%d rounds with an archive, %d after a restart of the agents, %d with two faults: want %d of each",
			archive, restarted, two, least)
	}
}

func TestQuotesAreInGuarantees(t *testing.T) {
	if err := checkQuotes(kinds); err != nil {
		t.Error(err)
	}
	invented := slices.Clone(kinds)
	invented[0].lossAllowedBy = "Rows may be lost on Mondays."
	if checkQuotes(invented) == nil {
		t.Error("an invented sentence was found in the document")
	}
}

func TestJournalResumesRun(t *testing.T) {
	file := t.TempDir() + "/rounds.jsonl"
	b, err := openJournal(file, 7)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []record{
		{
			Seed: 7, Round: 1, Faults: []faultRecord{{Kind: "host-killed"}},
			Lost: []ackedRow{{Writer: 10, N: 5, Server: "n1", Why: lostPrimaryQuote}},
		},
		{Seed: 7, Round: 3, Faults: []faultRecord{{Kind: "switchover"}}, Broken: []string{"not healed"}},
	} {
		if err := b.add(r); err != nil {
			t.Fatal(err)
		}
	}
	if b, err = openJournal(file, 7); err != nil {
		t.Fatal(err)
	}
	if !b.has(1) || b.has(2) || !b.has(3) {
		t.Errorf("want records of rounds 1 and 3: %+v", b.records)
	}
	var out bytes.Buffer
	if b.print(&out, kinds) {
		t.Error("a run with a round that did not recover passed")
	}
	for _, want := range []string{
		"2 faults in 2 rounds",
		"rows 5 to 5, acknowledged by n1",
		guaranteesPath + ": " + lostPrimaryQuote,
		"BROKEN: not healed",
	} {
		if !bytes.Contains(out.Bytes(), []byte(want)) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	if _, err := openJournal(file, 8); err == nil {
		t.Error("rounds of another seed were taken over")
	}
}

// A row may only be lost with the server that was lost, and only if it was acknowledged around that
// time.
func TestLossIsAllowedOnlyWithLostServer(t *testing.T) {
	nodes := []*testcluster.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
	s := &cluster{mode: modes[0], c: &testcluster.Cluster{Nodes: nodes}}
	hits := []*injection{
		{planned: planned{Kind: "switchover"}, node: s.c.Nodes[1], at: 9 * time.Second},
		{planned: planned{Kind: "host-killed"}, node: s.c.Nodes[0], at: 10 * time.Second},
	}
	for _, tc := range []struct {
		server int
		got    time.Duration
		want   string
	}{{0, 9900 * time.Millisecond, lostPrimaryQuote}, {0, 7 * time.Second, ""}, {1, 9900 * time.Millisecond, ""}} {
		if got := s.lossAllowedBy(hits, writers.Ack{Server: tc.server, Got: tc.got}); got != tc.want {
			t.Errorf("acknowledged by server %d at %v: allowed by %q, want %q", tc.server, tc.got, got, tc.want)
		}
	}
}
