// Agent keeps a PostgreSQL server in its cluster, as NAME, HOST, PGDATA, PGPASSWORD and ETCD say.
// docs/embedding.md explains it.
package main

import (
	"context"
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
	guard.Main() // first: this program is also the process that ends the server if the agent is killed or hangs
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{os.Getenv("ETCD")}})
	if err != nil {
		log.Fatal(err)
	}
	if err := agent.Run(ctx, agent.Config{Name: os.Getenv("NAME"), Scope: "main", Host: os.Getenv("HOST"), Store: store, Postgres: instance.Config{
		DataDir: os.Getenv("PGDATA"), Superuser: instance.Credentials{Password: os.Getenv("PGPASSWORD")}, Replication: instance.Credentials{Username: "replicator", Password: os.Getenv("PGPASSWORD")},
	}}); err != nil {
		log.Fatal(err)
	}
}
