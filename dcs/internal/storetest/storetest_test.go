package storetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/dcs/memory"
)

func TestSteps(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	x := storetest.Session(t, b, time.Minute)
	v := storetest.Put(t, b, "/c/a", "1", x)
	if e := storetest.Get(t, b, "/c/a"); e == nil || e.Version != v || string(e.Value) != "1" {
		t.Fatalf("got %+v", e)
	}
	if e := storetest.Get(t, b, "/c/"); e != nil {
		t.Fatalf("a folder is no key: %+v", e)
	}
	if err := x.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	storetest.AwaitGone(t, b, "/c/a")
	storetest.WantError(t, &dcs.StoreError{Class: dcs.ErrUnavailable, Hint: "start it"}, dcs.ErrUnavailable, "start it")

	ctx, cancel := context.WithCancel(t.Context())
	hints, err := b.Watch(ctx, "/")
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	storetest.AwaitEnd(t, hints)
}
