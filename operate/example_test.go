package operate_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

func Example() {
	ctx := context.Background()
	// A cluster in memory stands in for a real one from clusterfile.Open.
	nodes, err := nodetest.StartCluster(ctx, nodetest.Options{Scope: "batman"})
	if err != nil {
		log.Fatal(err)
	}
	defer nodes.Close()
	cluster := nodes.Operate()

	err = cluster.Switchover(ctx, operate.HandoverOptions{Candidate: "a"})
	if no, ok := errors.AsType[*operate.Refusal](err); ok {
		fmt.Println("refused:", no.Kind)
	}
	var last operate.Progress // a slow switchover also reports its phases
	err = cluster.Switchover(ctx, operate.HandoverOptions{
		Candidate: "b",
		Progress:  func(p operate.Progress) { last = p },
	})
	fmt.Println(last)
	fmt.Println(err)
	overview, err := cluster.Overview(ctx)
	fmt.Println(overview.Leader, err)
	// Output:
	// refused: already-done
	// Successfully switched over to "b"
	// <nil>
	// b <nil>
}
