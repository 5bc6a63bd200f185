package pgmodel_test

import (
	"fmt"
	"log"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// A primary dies with a row that its standby has not received, and follows the promoted standby
// after a rewind.
func Example() {
	lab := pgmodel.NewLab(2)
	run := func(name string, t postgres.Task) {
		if _, err := lab.Run(name, t); err != nil {
			log.Fatal(err)
		}
	}
	a, b := &postgres.Upstream{Host: "a"}, &postgres.Upstream{Host: "b"}

	run("a", postgres.Task{Kind: postgres.TaskBootstrap})
	run("a", postgres.Task{Kind: postgres.TaskOpen})
	run("b", postgres.Task{Kind: postgres.TaskClone, Upstream: a})
	run("b", postgres.Task{Kind: postgres.TaskStart, Upstream: a})
	lab.Write("a", 1)
	if err := lab.Settle(); err != nil {
		log.Fatal(err)
	}

	lab.Kill("b")
	lab.Write("a", 2)
	lab.Kill("a")
	run("b", postgres.Task{Kind: postgres.TaskStart})
	fmt.Println("b, started alone, has", lab.Rows("b"))
	run("b", postgres.Task{Kind: postgres.TaskPromote})
	// pg_rewind compares the timelines of the latest checkpoints.
	run("b", postgres.Task{Kind: postgres.TaskCheckpoint})

	run("a", postgres.Task{Kind: postgres.TaskRewind, Upstream: b})
	run("a", postgres.Task{Kind: postgres.TaskStart, Upstream: b})
	lab.Write("b", 3)
	if err := lab.Settle(); err != nil {
		log.Fatal(err)
	}
	fmt.Println("a, rewound, has", lab.Rows("a"), "on timeline", lab.Observe("a").SQL.Timeline)
	// Output:
	// b, started alone, has [1]
	// a, rewound, has [1 3] on timeline 2
}
