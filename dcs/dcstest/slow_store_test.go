package dcstest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// A slow store replies to none of many attempts to acquire, and the last one was applied. The
// search must stay small.
func TestManyUnknownOutcomesKeepSearchSmall(t *testing.T) {
	const attempts = 18
	history := []porcupine.Operation{{
		Input:  leaseOp{kind: "read"},
		Output: leaseResult{term: fmt.Sprint(attempts - 1)},
		Call:   100,
		Return: 101,
	}}
	for n := range int64(attempts) {
		history = append(history, porcupine.Operation{
			Input:  leaseOp{"acquire", fmt.Sprint(n)},
			Output: leaseResult{unknown: true},
			Call:   n,
			Return: neverReturns,
		})
	}
	model, steps := leaseModel, 0
	model.Step = func(state, in, out any) (bool, any) { steps++; return leaseModel.Step(state, in, out) }
	if got := checkHistory(model, history, 0); got != porcupine.Ok || steps > 2*attempts*attempts {
		t.Errorf("%s after %d steps", got, steps)
	}
}

// TestSmallerSearchAgreesWithFullSearch compares the smaller search with the full one, on random
// histories.
func TestSmallerSearchAgreesWithFullSearch(t *testing.T) {
	rng, seen := rand.New(rand.NewPCG(1, 2)), map[porcupine.CheckResult]int{}
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	for range 2000 {
		var history []porcupine.Operation
		for call := range int64(6) {
			in := leaseOp{pick("acquire", "confirm", "release", "close", "expire", "read"), pick("a", "b")}
			op := porcupine.Operation{
				Input:  in,
				Output: leaseResult{term: pick("", "a", "b"), rejected: rng.IntN(3) == 0},
				Call:   call,
				Return: call + rng.Int64N(3),
			}
			if in.kind != "read" && rng.IntN(2) == 0 {
				op.Output, op.Return = leaseResult{unknown: true}, neverReturns
			}
			history = append(history, op)
		}
		want := porcupine.CheckOperationsTimeout(leaseModel, history, 0)
		if got := checkHistory(leaseModel, history, 0); got != want {
			t.Fatalf("%s, want %s: %+v", got, want, history)
		}
		seen[want]++
	}
	if seen[porcupine.Ok] < 200 || seen[porcupine.Illegal] < 200 {
		t.Errorf("the histories are one-sided: %v", seen)
	}
}

// delayingBackend is a correct store that keeps its first request for later.
type delayingBackend struct {
	dcs.Backend
	held *dcs.Txn
}

func (h *delayingBackend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	if h.held == nil {
		h.held = &tx
		return dcs.Applied{}, dcs.ErrUnknown
	}
	return h.Backend.Apply(ctx, tx)
}

// A set-up write that arrives after its retry must not cause a conflict, for which the store would
// be blamed.
func TestLateSetUpWriteCausesNoConflict(t *testing.T) {
	s := &suite{ctx: t.Context(), prefix: "/late/"}
	b := &delayingBackend{Backend: memory.New(memory.Options{}).Backend()}
	closeAfter(t, b)
	changes := s.leaderChanges(t, b, "")
	_, _ = b.Apply(s.ctx, *b.held)
	for _, tx := range changes {
		_, err := b.Apply(s.ctx, tx)
		s.checkOutcome(t, b, tx, err)
	}
}
