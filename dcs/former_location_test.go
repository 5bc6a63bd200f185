package dcs_test

import (
	"errors"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// TestKeysAtFormerLocation: with the namespace "/", a cluster is read only where no keys below
// /service/ may be its own.
func TestKeysAtFormerLocation(t *testing.T) {
	const id, other = "7000000000000000001", "7000000000000000002"
	for name, c := range map[string]struct {
		keys    map[string]string
		refused bool
	}{
		"nothing anywhere":    {nil, false},
		"only Patroni's keys": {map[string]string{"/demo/initialize": id, "/demo/leader": "p"}, false},
		"only former keys":    {map[string]string{"/service/demo/initialize": id, "/service/demo/leader": "a"}, true},
		"former, no member":   {map[string]string{"/service/demo/initialize": id}, true},
		"same cluster twice":  {map[string]string{"/demo/initialize": id, "/service/demo/initialize": id}, true},
		"during bootstrap":    {map[string]string{"/demo/initialize": id, "/service/demo/initialize": ""}, true},
		"different clusters":  {map[string]string{"/demo/initialize": id, "/service/demo/initialize": other}, false},
		"another scope":       {map[string]string{"/service/demo2/initialize": id}, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := memory.New(memory.Options{}).Backend()
			for key, value := range c.keys {
				tx := dcs.Txn{Do: []dcs.Write{{Key: key, Value: []byte(value)}}}
				if _, err := b.Apply(t.Context(), tx); err != nil {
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

// The former location is read until the check has succeeded once, and never after that.
func TestFormerLocationIsCheckedOnce(t *testing.T) {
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
