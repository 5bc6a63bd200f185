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
)

// Node a bootstraps a cluster, and node b clones it. When a shuts down, b takes over with all rows.
// This takes about a second of real time. Inside synctest.Test, the same code runs on fake time.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	clock := nodetest.Clock{}
	network := nodetest.NewNetwork(clock)
	store := memory.New(memory.Options{})

	start := func(name string) (node *ha.Node, stop func()) {
		host := network.Host(name)
		client := dcs.NewClient(store.Backend(), dcs.Options{Scope: "main", Name: name})
		node, err := ha.NewNode(ha.Config{
			Name:            name,
			Scope:           "main",
			ConnURL:         "postgres://" + name + ":5432/postgres",
			APIURL:          "http://" + name + ":8008/patroni",
			BootstrapConfig: []byte(`{}`),
			Parse:           ha.Always(ha.DefaultSettings()),
			Clock:           clock,
			Store:           client,
			Postgres:        host.Postgres(),
			Peers:           host.Peers(),
			Fence:           ha.Unfenced{},
		})
		check(err)
		host.Serve(node)
		running, shutDown := context.WithCancel(ctx)
		done := make(chan error)
		go func() { done <- node.Run(running) }()
		return node, func() {
			shutDown()
			check(<-done)
			check(client.Close(ctx))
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
