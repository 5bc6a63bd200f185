package nodetest_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// A control plane finds the members in the store, and asks their REST APIs for a switchover. This
// takes about two seconds of real time.
func ExampleStartCluster() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cluster, err := nodetest.StartCluster(ctx, nodetest.Options{Members: []string{"a", "b"}, REST: true})
	check(err)
	defer func() { check(cluster.Close()) }()
	check(cluster.Host("a").Write(1))

	// The code under test needs only the store.
	keys, err := dcs.NewClient(cluster.Backend(), dcs.Options{Scope: "main"}).Load(ctx)
	check(err)
	client, err := restclient.New(restclient.Options{})
	check(err)
	_, err = client.Operator(keys.APIURLs()...).Switchover(ctx, restclient.HandoverRequest{Leader: "a"})
	check(err)

	leader, err := cluster.WaitForLeader(ctx)
	check(err)
	fmt.Println(leader, "leads with rows", cluster.Host(leader).Rows())
	// Output: b leads with rows [1]
}

// Two nodes that are assembled by hand, in the steps that package ha lists under "Duties of an
// embedder". Node a bootstraps a cluster, and node b clones it. When a shuts down, b takes over
// with all rows.
func ExampleNetwork() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	clock := nodetest.Clock{}
	network := nodetest.NewNetwork(clock)
	store := memory.New(memory.Options{})

	start := func(name string) (node *ha.Node, stop func()) {
		host := network.Host(name)
		client := dcs.NewClient(store.Backend(), dcs.Options{Scope: "main", Name: name})
		node, err := ha.NewNode(ha.Config{
			// The ports. The comments name the package that provides each one in production.
			Fence:    ha.Unfenced{},   // ha/guard
			Clock:    clock,           // ha/bootclock
			Store:    client,          // dcs, with a backend such as dcs/etcd3
			Postgres: host.Postgres(), // postgres/instance
			Peers:    host.Peers(),    // rest/restclient

			// The settings. A node with a BootstrapConfig may create the cluster.
			Parse:           ha.Always(ha.DefaultSettings()),
			BootstrapConfig: []byte(`{}`),

			// The node's identity, and the addresses at which the others reach it.
			Name:    name,
			Scope:   "main",
			ConnURL: "postgres://" + name + ":5432/postgres",
			APIURL:  "http://" + name + ":8008/patroni",
		})
		check(err)
		host.Serve(node) // before the node runs; in production this is rest.Start
		running, shutDown := context.WithCancel(ctx)
		done := make(chan error)
		go func() { done <- node.Run(running) }()
		return node, func() {
			shutDown()
			check(<-done)
			check(client.Close(ctx)) // only now: the shutdown needs the store
		}
	}
	waitUntilWritable := func(node *ha.Node) {
		_, err := node.Wait(ctx, func(s *ha.Status) bool { return s.Writable(node.Now()) })
		check(err)
	}

	a, stopA := start("a")
	waitUntilWritable(a)
	check(network.Host("a").Write(1))

	b, stopB := start("b")
	defer stopB()
	_, err := b.Wait(ctx, func(s *ha.Status) bool { return s.Reason.Rule == "follow.idle" })
	check(err)

	stopA()
	waitUntilWritable(b)
	check(network.Host("b").Write(2))
	fmt.Println("b leads with rows", network.Host("b").Rows())
	// Output: b leads with rows [1 2]
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
