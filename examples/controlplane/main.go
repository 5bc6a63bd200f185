// Controlplane logs the leader of each cluster in the etcd at ETCD, until it is interrupted. It
// also switches over the clusters that are named as arguments, one after the other.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(scopesToSwitch []string) error {
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{os.Getenv("ETCD")}})
	if err != nil {
		return fmt.Errorf("create the etcd client: %w", err)
	}
	defer store.Close()

	var watches sync.WaitGroup
	defer watches.Wait()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	scopes, err := dcs.Scopes(ctx, store, dcs.DefaultNamespace)
	if err != nil {
		return fmt.Errorf("list the clusters: %w", err)
	}
	for _, scope := range scopes {
		watches.Go(func() { logLeaders(ctx, store, scope) })
	}
	for _, scope := range scopesToSwitch {
		if err := switchOver(ctx, store, scope); err != nil {
			return fmt.Errorf("switch over %s: %w", scope, err)
		}
	}
	<-ctx.Done()
	return nil
}

// logLeaders logs each new leader of a cluster until ctx ends.
func logLeaders(ctx context.Context, store dcs.Backend, scope string) {
	client := dcs.NewClient(store, dcs.Options{Scope: scope})
	for update, err := range client.Watch(ctx) {
		if err != nil {
			log.Printf("watch %s: %v", scope, err) // the watch resumes when the store is back
		}
		for _, name := range update.Leaders {
			log.Println(scope, "is led by", name)
		}
	}
}

// switchOver asks the members of a cluster to choose a new leader, and waits for the result.
func switchOver(ctx context.Context, store dcs.Backend, scope string) error {
	cluster, err := dcs.NewClient(store, dcs.Options{Scope: scope}).Load(ctx)
	if err != nil {
		return fmt.Errorf("read the cluster: %w", err)
	}
	client, err := restclient.New(restclient.Options{})
	if err != nil {
		return fmt.Errorf("create the REST client: %w", err)
	}
	operator := client.Operator(cluster.APIURLs()...)
	result, err := operator.Switchover(ctx, restclient.HandoverRequest{Leader: cluster.LeaderName()})
	if err != nil {
		return err
	}
	log.Println(scope, result)
	return nil
}
