package dcstest

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// never is when an operation returns that may have happened, may still happen, or may not. A model
// must accept it in every state.
const never = math.MaxInt64

// linearizable fails t unless the history fits the model.
func (s *suite) linearizable(t *testing.T, model porcupine.Model, history []porcupine.Operation) {
	t.Helper()
	switch verdict(model, history, s.Patience) {
	case porcupine.Illegal:
		for _, op := range history {
			t.Logf("client %d [%s, %s] %s", op.ClientId, time.Duration(op.Call), time.Duration(op.Return), model.DescribeOperation(op.Input, op.Output))
		}
		t.Fatal("the history is not linearizable")
	case porcupine.Unknown:
		t.Fatalf("no verdict on %d operations within %s", len(history), s.Patience)
	}
}

// verdict is porcupine's, from a smaller search. An operation that never returns and changes
// nothing fits anywhere, so each one would double the search, and a slow store makes many. Here it
// fits only after the end of the history.
func verdict(model porcupine.Model, history []porcupine.Operation, limit time.Duration) porcupine.CheckResult {
	type end struct{} // the last operation that returns, and the state after it
	type pending struct{ input any }
	history = append(slices.Clone(history), porcupine.Operation{Input: end{}, Call: never - 2, Return: never - 1})
	for i, op := range history {
		if op.Return == never {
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
