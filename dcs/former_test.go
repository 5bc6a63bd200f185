package dcs_test

import (
	"errors"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// TestFormer: with the namespace "/", a cluster is read only where no keys below /service/ may be
// its own.
func TestFormer(t *testing.T) {
	const id, other = "7000000000000000001", "7000000000000000002"
	for name, c := range map[string]struct {
		keys    map[string]string
		refused bool
	}{
		"nothing anywhere":             {nil, false},
		"Patroni's alone":              {map[string]string{"/demo/initialize": id, "/demo/leader": "p"}, false},
		"the former alone":             {map[string]string{"/service/demo/initialize": id, "/service/demo/leader": "a"}, true},
		"the former, without a member": {map[string]string{"/service/demo/initialize": id}, true},
		"the same twice":               {map[string]string{"/demo/initialize": id, "/service/demo/initialize": id}, true},
		"being founded":                {map[string]string{"/demo/initialize": id, "/service/demo/initialize": ""}, true},
		"two clusters of one name":     {map[string]string{"/demo/initialize": id, "/service/demo/initialize": other}, false},
		"another scope":                {map[string]string{"/service/demo2/initialize": id}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := memory.New(memory.Options{}).Backend()
			for key, value := range c.keys {
				if _, err := b.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{{Key: key, Value: []byte(value)}}}); err != nil {
					t.Fatal(err)
				}
			}
			_, err := dcs.NewClient(b, dcs.Options{Namespace: "/", Scope: "demo"}).Load(t.Context())
			if former := (*dcs.FormerError)(nil); errors.As(err, &former) != c.refused || !c.refused && err != nil {
				t.Errorf("%v", err)
			}
			if _, err := dcs.NewClient(b, dcs.Options{Scope: "demo"}).Load(t.Context()); err != nil {
				t.Errorf("with the default namespace: %v", err)
			}
		})
	}
}

// TestFormerIsLookedForOnce: what was certain once costs no second request, and what was not known
// is asked again.
func TestFormerIsLookedForOnce(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	reads, cut := 0, true
	b.Inject(func(op memory.Op) memory.Fate {
		if reads++; cut && reads == 2 {
			return memory.Refused
		}
		return memory.Served
	})
	c := dcs.NewClient(b, dcs.Options{Namespace: "/", Scope: "demo"})
	if _, err := c.Load(t.Context()); !errors.Is(err, dcs.ErrUnavailable) {
		t.Fatalf("a cluster was read, and nobody knew whether it is the right one: %v", err)
	}
	for _, want := range []int{4, 5, 6} {
		if _, err := c.Load(t.Context()); err != nil || reads != want {
			t.Errorf("%d requests, want %d: %v", reads, want, err)
		}
	}
}
