package agent_test

import (
	"context"
	"log"
	"net/http"
	"os/signal"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/rest"
)

// An agent in a program that already has an HTTP server.
func Example() {
	guard.Main() // the first line of main: this program is its own guard
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{"10.0.0.7:2379"}})
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	a, err := agent.New(ctx, agent.Config{
		Name:  "a",
		Scope: "main",
		Host:  "10.0.0.1",
		Store: store,
		Postgres: instance.Config{
			DataDir:     "/var/lib/postgresql/main",
			Superuser:   instance.Credentials{Password: "…"},
			Replication: instance.Credentials{Username: "replicator", Password: "…"},
		},
		// Without credentials, anyone who can reach the REST API can run programs on all members.
		REST:      rest.Config{Access: rest.Access{Username: "admin", Password: "…"}},
		Node:      ha.Config{APIURL: "http://10.0.0.1:80/db/patroni"},
		OwnServer: true,
	})
	if err != nil {
		log.Fatal(err)
	}
	http.Handle("/db/", http.StripPrefix("/db", a.Handler()))
	if err := a.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

// This member is not promoted between 9:00 and 17:00. The other members see its tag, so they choose
// another synchronous standby, and do not wait for it in an election. If it is the primary at 9:00,
// it remains the primary: only a switchover moves that role.
func ExampleAgent_Reload() {
	guard.Main()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var cfg agent.Config // as in the example of the package

	isClosed := func() bool { hour := time.Now().Hour(); return 9 <= hour && hour < 17 }
	settings := ha.DefaultSettings()
	settings.Postgres.HBA = agent.DefaultHBA()
	settings.Tags.NoFailover = isClosed() // also when the program starts at noon
	cfg.Settings = &settings
	a, err := agent.New(ctx, cfg)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for range time.Tick(time.Second) {
			if closed := isClosed(); closed != settings.Tags.NoFailover {
				settings.Tags.NoFailover = closed
				if err := a.Reload(settings, nil); err != nil {
					log.Print(err)
				}
			}
		}
	}()
	if err := a.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
