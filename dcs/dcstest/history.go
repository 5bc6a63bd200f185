package dcstest

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// neverReturns is the return time of an operation that may or may not happen, now or later. A model
// must accept such an operation in every state.
const neverReturns = math.MaxInt64

// expectLinearizable fails t unless the history fits the model.
func (s *suite) expectLinearizable(t *testing.T, model porcupine.Model, history []porcupine.Operation) {
	t.Helper()
	switch checkHistory(model, history, s.Patience) {
	case porcupine.Illegal:
		for _, op := range history {
			t.Logf("client %d [%s, %s] %s", op.ClientId, time.Duration(op.Call), time.Duration(op.Return),
				model.DescribeOperation(op.Input, op.Output))
		}
		t.Fatal("the history is not linearizable")
	case porcupine.Unknown:
		t.Fatalf("no verdict on %d operations within %s", len(history), s.Patience)
	}
}

// checkHistory returns porcupine's result, from a smaller search. An operation that never returns
// and changes nothing fits anywhere, so each one would double the search, and a slow store produces
// many. Here such an operation fits only after the end of the history.
func checkHistory(model porcupine.Model, history []porcupine.Operation, limit time.Duration) porcupine.CheckResult {
	type end struct{} // the last operation that returns, and the state after it
	type pending struct{ input any }
	last := porcupine.Operation{Input: end{}, Call: neverReturns - 2, Return: neverReturns - 1}
	history = append(slices.Clone(history), last)
	for i, op := range history {
		if op.Return == neverReturns {
			history[i].Input = pending{op.Input}
		}
	}
	step := func(state, input, output any) (bool, any) {
		if state == (end{}) || input == (end{}) {
			return true, end{}
		}
		if p, open := input.(pending); open {
			ok, next := model.Step(state, p.input, output)
			return ok && next != state, next
		}
		return model.Step(state, input, output)
	}
	return porcupine.CheckOperationsTimeout(porcupine.Model{Init: model.Init, Step: step}, history, limit)
}
