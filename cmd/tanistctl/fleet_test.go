package main

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/operate"
)

// fleetCost is what one run asks of the store.
type fleetCost struct{ connections, listings, reads, namespaceReads int }

// runOnFleet runs a command line on a store with the clusters customer-000 to customer-299. A read
// of the prefix refused fails.
func runOnFleet(t *testing.T, line, refused string) (out string, code int, cost fleetCost) {
	store := memory.New(memory.Options{}).Backend()
	for i := range 300 {
		put := dcs.Write{Key: fmt.Sprintf("/service/customer-%03d/config", i), Value: []byte("{}")}
		if _, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{put}}); err != nil {
			t.Fatal(err)
		}
	}
	var mu sync.Mutex
	store.Inject(func(op memory.Op) memory.Fate {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case op.Key == refused:
			return memory.Refused
		case op.Kind == "keys":
			cost.listings++
		case op.Key == "/service/":
			cost.namespaceReads++
		default:
			cost.reads++
		}
		return memory.Served
	})
	var text strings.Builder
	a := &app{
		in: bufio.NewReader(strings.NewReader("")), out: &text, err: &text, now: time.Now,
		cfg: &config.Config{},
		connect: func(context.Context, *config.Config) (dcs.Backend, error) {
			cost.connections++
			return store, nil
		},
	}
	code = a.run(t.Context(), strings.Fields(line))
	return text.String(), code, cost
}

func TestCostOfAFleet(t *testing.T) {
	for _, c := range []struct {
		line, refused string
		says          string
		times, code   int
		cost          fleetCost
	}{
		{"list customer-001 customer-002 customer-003", "", "Cluster: customer-", 3, 0, fleetCost{1, 0, 3, 0}},
		{"list --all", "", "Cluster: customer-", 300, 0, fleetCost{1, 1, 300, 0}},
		{"list --all", "/service/customer-002/", "Cluster: customer-", 2, 1, fleetCost{1, 1, 2, 0}},
		{"list gone lost", "", "customer-", 0, 1, fleetCost{1, 1, 2, 0}},
		{"list custoner-123", "", "did you mean customer-123? there are 300 ", 1, 1, fleetCost{1, 1, 1, 0}},
		{"doctor --all-clusters", "", "\n", 300, 2, fleetCost{1, 1, 300, 0}},
		{"doctor --all-clusters", "/service/", "list the clusters below", 1, 2, fleetCost{1, 0, 0, 0}},
	} {
		out, code, cost := runOnFleet(t, c.line, c.refused)
		if strings.Count(out, c.says) != c.times || code != c.code || cost != c.cost {
			t.Errorf("%s: exit code %d, %+v:\n%.500s", c.line, code, cost, out)
		}
	}
}

func TestAWarningIsWorseThanUnknown(t *testing.T) {
	results := func(yield func(clusterDiagnosis) bool) {
		for _, s := range []operate.Status{operate.StatusUnknown, operate.StatusWarning, operate.StatusOK} {
			yield(clusterDiagnosis{Diagnosis: operate.Diagnosis{Status: s}})
		}
	}
	a := &app{out: new(strings.Builder)}
	if got := a.printDiagnoses(t.Context(), results, "pretty"); got != diagnosed(operate.StatusWarning) {
		t.Errorf("status %v", got)
	}
}
