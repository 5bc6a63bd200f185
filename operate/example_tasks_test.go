package operate_test

import (
	"context"
	"fmt"
	"log"

	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

// startExample starts the members a, b and c in memory, with a as the primary. A real program gets
// its cluster from clusterfile.Open, or from operate.New.
func startExample(config string) *nodetest.Cluster {
	nodes, err := nodetest.StartCluster(context.Background(), nodetest.Options{Scope: "batman", Config: config})
	if err != nil {
		log.Fatal(err)
	}
	return nodes
}

func ExampleCluster_Overview() {
	nodes := startExample(`{}`)
	defer nodes.Close()
	cluster := nodes.Operate()

	overview, err := cluster.Overview(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for _, m := range overview.Members {
		fmt.Printf("%s is a %s at %s:%d, %s\n", m.Name, m.Role, m.Host, m.Port, m.State)
	}
	// Output:
	// a is a leader at a:5432, running
	// b is a replica at b:5432, streaming
	// c is a replica at c:5432, streaming
}

// A parameter that needs a restart is changed for all members. The rolling restart then takes the
// standbys first, and switches over before it restarts the former primary.
func ExampleCluster_Restart() {
	ctx, nodes := context.Background(), startExample(`{}`)
	defer nodes.Close()
	cluster := nodes.Operate()

	patch := []byte(`{"postgresql": {"parameters": {"max_connections": 200}}}`)
	if err := cluster.EditConfig(ctx, operate.EditConfigOptions{Patch: patch}); err != nil {
		log.Fatal(err)
	}
	err := cluster.Restart(ctx, operate.RestartOptions{
		Pending: true, Rolling: true,
		BeforeMember: func(name string) error { fmt.Println("restarting", name); return nil },
	})
	if err != nil {
		log.Fatal(err, operate.Hint(err))
	}
	// Output:
	// restarting b
	// restarting c
	// restarting a
}

// In maintenance mode the agents leave PostgreSQL alone, and there is no automatic failover.
func ExampleCluster_Pause() {
	ctx, nodes := context.Background(), startExample(`{}`)
	defer nodes.Close()
	cluster := nodes.Operate()

	fmt.Println(cluster.Pause(ctx, operate.PauseOptions{}))
	fmt.Println(cluster.Restart(ctx, operate.RestartOptions{}) != nil) // it is refused meanwhile
	fmt.Println(cluster.Resume(ctx, operate.ResumeOptions{}))
	// Output:
	// <nil>
	// true
	// <nil>
}

func ExampleCluster_BackUp() {
	nodes := startExample(`{"postgresql": {"backup_tool": "pgbackrest"}}`)
	defer nodes.Close()
	cluster := nodes.Operate()

	backup, err := cluster.BackUp(context.Background(), operate.BackUpOptions{})
	if err != nil {
		log.Fatal(err, operate.Hint(err))
	}
	fmt.Println("the backup was taken by", backup.Member)
	// Output: the backup was taken by a
}

// A control plane follows the leaders of all clusters. Here it also causes a change itself.
func ExampleFleet_Watch() {
	ctx, nodes := context.Background(), startExample(`{}`)
	defer nodes.Close()
	fleet := nodetest.Fleet(nodes)

	for change, err := range fleet.Watch(ctx) {
		switch {
		case err != nil:
			log.Print(err) // the watch goes on
		case change.Old == nil:
			fmt.Println(change.Name, "is led by", change.New.Leader)
			if err := fleet.Cluster(change.Name).Switchover(ctx, operate.HandoverOptions{Candidate: "b"}); err != nil {
				log.Fatal(err)
			}
		case change.New != nil && change.New.Leader == "b":
			fmt.Println(change.Name, "is now led by b")
			return
		}
	}
	// Output:
	// batman is led by a
	// batman is now led by b
}
