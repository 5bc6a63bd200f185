// Agent runs one member of a PostgreSQL cluster. It is configured by the environment variables
// NAME, HOST, PGDATA, PGPASSWORD and ETCD. See docs/embedding.md.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/postgres/instance"
)

func main() {
	// This call must come first. The program is started a second time as the guard, which stops
	// PostgreSQL if the agent is killed or hangs.
	guard.Main()

	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()

	store, err := etcd3.New(etcd3.Config{Endpoints: []string{os.Getenv("ETCD")}})
	if err != nil {
		return fmt.Errorf("create the etcd client: %w", err)
	}
	defer store.Close()

	password := os.Getenv("PGPASSWORD")
	return agent.Run(ctx, agent.Config{
		Name:  os.Getenv("NAME"),
		Scope: "main",
		Host:  os.Getenv("HOST"),
		Store: store,
		Postgres: instance.Config{
			DataDir:     os.Getenv("PGDATA"),
			Superuser:   instance.Credentials{Password: password},
			Replication: instance.Credentials{Username: "replicator", Password: password},
		},
	})
}
