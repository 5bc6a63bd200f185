// Controlplane tells who leads each cluster of the store at ETCD. Of the clusters that are named it
// moves the leaders, one after the other.
package main

import (
	"context"
	"log"
	"os"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func main() {
	ctx, store, watches := context.Background(), must(etcd3.New(etcd3.Config{Endpoints: []string{os.Getenv("ETCD")}})), sync.WaitGroup{}
	for _, scope := range must(dcs.Scopes(ctx, store, "")) {
		watches.Go(func() {
			// a second value tells of outages of the store
			for now := range dcs.NewClient(store, dcs.Options{Scope: scope}).Watch(ctx) {
				for _, name := range now.Leaders {
					log.Println(scope, "is led by", name)
				}
			}
		})
	}
	members := must(restclient.New(restclient.Options{}))
	for _, scope := range os.Args[1:] {
		cluster := must(dcs.NewClient(store, dcs.Options{Scope: scope}).Load(ctx))
		operator := members.Operator(cluster.APIURLs()...)
		// ends at the first refusal
		log.Println(scope, must(operator.Switchover(ctx, restclient.HandoverRequest{Leader: cluster.LeaderName()})))
	}
	watches.Wait()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
