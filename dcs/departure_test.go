package dcs_test

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// A member that shuts down cleanly leaves a record, which is deleted when it returns.
func TestDeparture(t *testing.T) {
	w := newTestEnv(t)
	a, b := w.node("a"), w.node("b")
	a.keepAlive(ttl)
	b.keepAlive(ttl)
	if err := a.Depart(t.Context(), dcs.Departure{Why: "the agent has ended"}); err != nil {
		t.Fatal(err)
	}
	if err := a.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := b.load()
	if len(c.Members) != 1 || len(c.Left) != 1 || c.Left[0].Name != "a" || c.Left[0].Why != "the agent has ended" {
		t.Errorf("after the end: %+v, %+v", c.Members, c.Left)
	}
	w.node("a").keepAlive(ttl)
	if c := b.load(); len(c.Members) != 2 || len(c.Left) != 0 {
		t.Errorf("after the return: %+v, %+v", c.Members, c.Left)
	}
	w.store.Put(folder+"left/c", []byte("garbage"))
	if c := b.load(); len(c.Left) != 1 || len(c.Problems) != 1 {
		t.Errorf("garbage: %+v, %q", c.Left, c.Problems)
	}
	if err := b.Depart(t.Context(), dcs.Departure{Why: "the agent has ended"}, "b", "c"); err != nil {
		t.Fatal(err)
	}
	if c := b.load(); len(c.Left) != 1 || c.Left[0].Name != "b" {
		t.Errorf("after c was forgotten: %+v", c.Left)
	}
}
