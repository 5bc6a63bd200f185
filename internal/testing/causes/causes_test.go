package causes

import (
	"context"
	"testing"
	"time"
)

func TestTable(t *testing.T) {
	all := Faults()
	if len(all) != 30 {
		t.Errorf("%d faults", len(all))
	}
	seen := map[string]bool{}
	for _, f := range all {
		if seen[f.Name] || f.Happens == "" || f.Events+f.Explain == "" {
			t.Errorf("%+v", f)
		}
		seen[f.Name] = true
	}
}

func TestCheck(t *testing.T) {
	f := Fault{Events: "HIT is gone", Explain: "LEADER knows"}
	fakeRunner := func(events, explain string) Runner {
		return func(_ context.Context, args ...string) (string, error) {
			if args[0] == "events" {
				return "n9 is gone\n" + events + "\n", nil
			}
			return explain + "\nmore\n", nil
		}
	}
	output, err := f.Check(t.Context(), fakeRunner("n1 is gone", "n2 knows"), "n1", "n2")
	if err != nil || output.Events != "n1 is gone" {
		t.Errorf("%+v, %v", output, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := f.Check(ctx, fakeRunner("n2 is gone", "n2 knows"), "n1", "n2"); err == nil {
		t.Error("a wrong cause was taken for the right one")
	}
}
