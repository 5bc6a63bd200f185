package simclock_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/simclock"
)

func Example() {
	c := simclock.Clock{Now: simclock.Epoch}
	say := func(what string) func() {
		return func() { fmt.Println(c.Now.Sub(simclock.Epoch), what) }
	}
	c.After(3*time.Second, say("last"))
	c.After(time.Second, say("first"))
	c.After(time.Second, func() {
		say("second")()
		c.After(-time.Hour, say("at once"))
	})
	for c.Step(simclock.Epoch.Add(2 * time.Second)) {
	}
	fmt.Println(c.Now.Sub(simclock.Epoch), "nothing more")
	// Output:
	// 1s first
	// 1s second
	// 1s at once
	// 2s nothing more
}

// Events run in the order of their times, and those with the same time in the order in which they
// were scheduled.
func TestOrder(t *testing.T) {
	c := simclock.Clock{Now: simclock.Epoch}
	type due struct{ second, asked int }
	var got []due
	for i := range 1000 {
		d := due{i * 7919 % 101, i}
		c.After(time.Duration(d.second)*time.Second, func() { got = append(got, d) })
	}
	for c.Step(simclock.Epoch.Add(time.Hour)) {
	}
	if len(got) != 1000 {
		t.Fatalf("%d events happened, want 1000", len(got))
	}
	for i := 1; i < len(got); i++ {
		if a, b := got[i-1], got[i]; a.second > b.second || a.second == b.second && a.asked > b.asked {
			t.Fatalf("%v happened before %v", a, b)
		}
	}
}
