// Agent runs one member of a PostgreSQL cluster. It is configured by the environment variables
// NAME, HOST, PGDATA, PGPASSWORD, API_PASSWORD and ETCD. See docs/embedding.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/rest"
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

	// Whoever may change the cluster through the REST API can run programs on all members. So the
	// API demands a login, and the members send it to each other.
	access := rest.Access{Username: "admin", Password: os.Getenv("API_PASSWORD")}
	if access.Password == "" {
		return errors.New("API_PASSWORD is empty: give all members the same password")
	}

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
		REST:  rest.Config{Access: access},
		Postgres: instance.Config{
			DataDir:     os.Getenv("PGDATA"),
			Superuser:   instance.Credentials{Password: password},
			Replication: instance.Credentials{Username: "replicator", Password: password},
		},
	})
}
