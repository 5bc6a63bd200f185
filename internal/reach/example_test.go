package reach_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/internal/reach"
)

func Example() {
	for _, err := range []error{
		reach.NoConnection(context.DeadlineExceeded),
		reach.NoConnection(context.Canceled),
		reach.NoAnswer(context.DeadlineExceeded),
		errors.New("dial tcp: lookup store.example on 10.0.0.53:53: read udp: i/o timeout"),
	} {
		fmt.Printf("%v\n  hint: %.48q\n", err, reach.Hint(err))
	}
	// Output:
	// could not connect in time (context deadline exceeded)
	//   hint: "is the host up and its address right, does a fir"
	// context canceled
	//   hint: ""
	// no answer in time (context deadline exceeded)
	//   hint: ""
	// dial tcp: lookup store.example on 10.0.0.53:53: read udp: i/o timeout
	//   hint: "the name cannot be resolved: does the name serve"
}
