package etcd3_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// A node on a client of etcd that the program has already.
func ExampleConfig_client() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	endpoints, stop, err := startEtcd(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer stop()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer client.Close()

	backend, err := etcd3.New(etcd3.Config{Client: client})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer backend.Close() // and not the client
	store := dcs.NewClient(backend, dcs.Options{Scope: "main", Name: "a"})
	defer store.Close(context.WithoutCancel(ctx))
	node, err := newNode(store)
	if err != nil {
		fmt.Println(err)
		return
	}

	ended := make(chan error)
	go func() { ended <- node.Run(ctx) }()
	status, err := node.Wait(ctx, func(s *ha.Status) bool { return strings.HasPrefix(string(s.Reason.Rule), "empty.") })
	fmt.Println(status.Reason.Rule, err)
	cancel()
	fmt.Println("ended with:", <-ended)
	// Output:
	// empty.waiting <nil>
	// ended with: <nil>
}

// newNode makes a node without a server.
func newNode(store ha.Store) (*ha.Node, error) {
	clock, err := bootclock.New()
	if err != nil {
		return nil, err
	}
	peers, err := restclient.New(restclient.Options{})
	if err != nil {
		return nil, err
	}
	return ha.NewNode(ha.Config{
		Name:     "a",
		Scope:    "main",
		ConnURL:  "postgres://127.0.0.1:5432/postgres",
		APIURL:   "http://127.0.0.1:8008/patroni",
		Clock:    clock,
		Store:    store,
		Postgres: emptyDataDir{},
		Peers:    peers,
		Fence:    ha.Unfenced{},
		Parse:    ha.Always(ha.DefaultSettings()),
		Logger:   slog.New(slog.DiscardHandler),
	})
}

// emptyDataDir is an ha.Postgres without data. For a real server, use an instance.Instance.
type emptyDataDir struct{}

func (emptyDataDir) Observe(context.Context) postgres.Observation {
	return postgres.Observation{DataDir: postgres.DataDirEmpty}
}

func (emptyDataDir) Run(context.Context, postgres.Task, func(postgres.Phase)) (postgres.Outcome, error) {
	return postgres.Outcome{}, nil
}
func (emptyDataDir) Configure(context.Context, postgres.Settings) error { return nil }
func (emptyDataDir) EnsureSlots(context.Context, []string) error        { return nil }
func (emptyDataDir) Exits() <-chan postgres.Exit                        { return nil }
func (emptyDataDir) Disturbed() <-chan postgres.Postmaster              { return nil }
func (emptyDataDir) Kill(string) error                                  { return nil }
