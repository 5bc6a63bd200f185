// Controlplane watches all clusters in the etcd at ETCD, until it is interrupted. It logs their
// leaders, and rolls a restart through each cluster whose settings wait for one. API_PASSWORD is
// that of the login admin at the members' REST APIs.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"

	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{os.Getenv("ETCD")}})
	if err != nil {
		return fmt.Errorf("create the etcd client: %w", err)
	}
	defer store.Close()
	client, err := restclient.New(restclient.Options{Username: "admin", Password: os.Getenv("API_PASSWORD")})
	if err != nil {
		return fmt.Errorf("create the REST client: %w", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	fleet := operate.New(store, operate.Options{Client: client})
	for change, err := range fleet.Watch(ctx) {
		if err != nil {
			log.Print(err) // the watch resumes when the store is back
			continue
		}
		now, before := change.New, change.Old
		if now != nil && now.Leader != "" && (before == nil || before.Leader != now.Leader) {
			log.Println(change.Name, "is led by", now.Leader)
		}
		// One attempt only: after a failure, a person should look before more is restarted.
		if needsRestart(now) && !needsRestart(before) {
			restart(ctx, fleet.Cluster(change.Name))
		}
	}
	return nil
}

func needsRestart(o *operate.Overview) bool {
	return o != nil && !o.Paused &&
		slices.ContainsFunc(o.Members, func(m operate.Member) bool { return m.PendingRestart })
}

func restart(ctx context.Context, c *operate.Cluster) {
	err := c.Restart(ctx, operate.RestartOptions{
		Pending:  true,
		Rolling:  true,
		Progress: func(p operate.Progress) { log.Println(c.Name(), p) },
	})
	switch refusal, isRefused := errors.AsType[*operate.Refusal](err); {
	case isRefused:
		log.Printf("%s is not restarted (%s): %s", c.Name(), refusal.Kind, refusal.Reason)
	case err != nil:
		log.Printf("%s needs an operator: %v", c.Name(), err)
	default:
		log.Println(c.Name(), "is restarted")
	}
}
