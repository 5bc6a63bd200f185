//go:build linux

package setups

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
)

func TestExclusionsNameTraitsOrChoices(t *testing.T) {
	known := map[string]bool{}
	for _, trait := range Traits() {
		if known[trait.Name] {
			t.Errorf("there are two traits %s", trait.Name)
		}
		known[trait.Name], known[trait.Choice] = true, true
	}
	for _, trait := range Traits() {
		for name := range trait.excludes {
			if !known[name] {
				t.Errorf("%s excludes %s, which does not exist", trait.Name, name)
			}
		}
	}
}

func TestPlanCoversEveryPair(t *testing.T) {
	all := Traits()
	scripts := Planned(1, all)
	for _, script := range scripts {
		if len(script.Operations) != len(OperationsFor(script.Traits)) {
			t.Errorf("operations are missing: %s", script)
		}
	}
	for i, a := range all {
		for _, b := range all[i+1:] {
			together := slices.ContainsFunc(scripts, func(s Script) bool {
				return slices.Contains(s.Traits, a.Name) && slices.Contains(s.Traits, b.Name)
			})
			if why := Conflict(a, b); together != (why == "") {
				t.Errorf("%s and %s are in one set-up: %t; their conflict: %q", a.Name, b.Name, together, why)
			}
		}
	}
}

func TestMaskedPairsAreNotCovered(t *testing.T) {
	got := pairsOf([]string{"standby-cluster", "quorum", "slots"})
	if want := []pair{{"standby-cluster", "quorum"}, {"standby-cluster", "slots"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// campaignWith has few traits, and a product with these faults.
func campaignWith(t *testing.T, faults ...Finding) Campaign {
	traits, err := TraitsNamed([]string{
		"etcd", "consul", "delayed", "config-dir", "tls", "quorum", "synchronous", "subscriber", "archive", "unlogged",
	})
	if err != nil {
		t.Fatal(err)
	}
	play := func(_ context.Context, script Script, _ string) (*Failure, error) {
		for _, operation := range script.Operations {
			for _, f := range faults {
				if f.appliesTo(script.Traits) && f.Failure.Operation == operation {
					return &f.Failure, nil
				}
			}
		}
		return nil, nil
	}
	return Campaign{Seed: 1, Traits: traits, Jobs: 3, Shrink: true, Dir: t.TempDir(), Progress: io.Discard, Play: play}
}

func fakeBug(operation string, traits ...string) Finding {
	return Finding{Script: Script{Traits: traits}, Failure: Failure{Operation: operation}}
}

func TestCampaignFindsFaultsBehindOthers(t *testing.T) {
	faults := []Finding{
		fakeBug("join", "config-dir"),
		fakeBug("switchover", "quorum"),
		fakeBug("stop", "quorum", "subscriber"),
		fakeBug("restart", "delayed", "archive"),
	}
	result, err := campaignWith(t, faults...).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range faults {
		shrunk := func(found Finding) bool {
			return slices.Equal(found.Script.Traits, f.Script.Traits) && found.Failure == f.Failure &&
				len(found.Script.Operations) <= 2
		}
		if !slices.ContainsFunc(result.Findings, shrunk) {
			t.Errorf("%v at %s is not among %v", f.Script.Traits, f.Failure.Operation, result.Findings)
		}
	}
}

func TestCampaignResumesWhereItStopped(t *testing.T) {
	c := campaignWith(t)
	c.Jobs = 1
	var played atomic.Int32
	interrupted := errors.New("interrupted")
	c.Play = func(context.Context, Script, string) (*Failure, error) {
		if played.Add(1) == 3 {
			return nil, interrupted
		}
		return nil, nil
	}
	if result, err := c.Run(t.Context()); !errors.Is(err, interrupted) || len(result.Passed) != 2 {
		t.Fatalf("%d have passed: %v", len(result.Passed), err)
	}
	result, err := c.Run(t.Context())
	plan := Planned(c.Seed, c.Traits)
	same := slices.EqualFunc(result.Passed, plan, func(a, b Script) bool { return a.String() == b.String() })
	if err != nil || !same || int(played.Load()) != len(plan)+1 {
		t.Errorf("played %d times: %v, %v; the plan is %v", played.Load(), result.Passed, err, plan)
	}
}

func TestShrinkKeepsTheTraitThatAnOperationNeeds(t *testing.T) {
	first := fakeBug(lostMajorityOperation, "embedetcd", "quorum")
	first.Script.Operations = []string{"join", lostMajorityOperation}
	got := shrink(first, func(s Script) *Finding { return &Finding{Script: s, Failure: first.Failure} })
	if !slices.Equal(got.Script.Traits, []string{"embedetcd"}) {
		t.Errorf("got %v", got)
	}
}

func TestFailureThatPassesLaterIsNotShrunk(t *testing.T) {
	first := fakeBug("crash", "tls", "quorum")
	first.Script.Operations = []string{"join", "stop", "crash"}
	got := shrink(first, func(Script) *Finding { return nil })
	if !got.Once || got.Script.String() != first.Script.String() {
		t.Errorf("got %v", got)
	}
}
