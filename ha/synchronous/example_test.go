package synchronous_test

import (
	"fmt"

	"github.com/tanist-ha/tanist/ha/synchronous"
)

// A third standby joins a cluster in quorum mode, and from now on two must have each commit. The
// leader takes one step after the other, and could be killed between any two of them.
func ExampleNext() {
	state := synchronous.State{
		Leader:    "a",
		Key:       synchronous.Key{Leader: "a", Quorum: 1, Voters: synchronous.NamesOf("b", "c")},
		InForce:   true,
		Confirmed: synchronous.NamesOf("b", "c"),
	}
	state.Names.Method, state.Names.Num, state.Names.Names = "ANY", 1, []string{"b", "c"}
	all := synchronous.NamesOf("b", "c", "d")
	wish := synchronous.Wish{Mode: synchronous.Quorum, Count: 2, Chosen: all, Active: all}

	for {
		step := synchronous.Next(state, wish)
		switch step.Do {
		case synchronous.WriteKey:
			state.Key = step.Key // in the store, if it is still as it was read
			fmt.Printf("/sync: %d of %s vote\n", step.Key.Quorum, step.Key.Voters)
		case synchronous.SetNames:
			// Set it on the server, wait until it is in force, and check who has all WAL.
			state.Names = step.Names
			fmt.Println("synchronous_standby_names:", step.Names)
		default:
			fmt.Println(step.Why)
			return
		}
	}
	// Output:
	// synchronous_standby_names: ANY 2 (b,c)
	// synchronous_standby_names: ANY 2 (b,c,d)
	// /sync: 1 of b,c,d vote
	// nothing to change
}

// The leader is lost. Two commits were acknowledged that c has not received; b has them.
func ExampleKey_Race() {
	key := synchronous.Key{Leader: "a", Quorum: 1, Voters: synchronous.NamesOf("b", "c")}

	fmt.Println(key.Race("c", []synchronous.Answer{{Name: "b", Ahead: true}}))
	fmt.Println(key.Race("c", nil)) // b does not answer
	fmt.Println(key.Race("b", []synchronous.Answer{{Name: "c"}}))
	// Output:
	// false b is ahead of it
	// false 1 of a,b have to say that they are not ahead of it, and 0 did
	// true 1 of a,c are not ahead of it
}
