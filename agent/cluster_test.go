package agent_test

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func TestMain(m *testing.M) { pgtest.Guard(m, func(m *testing.M) { goleak.VerifyTestMain(m) }) }

// limit ends a test that hangs.
const limit = 2 * time.Minute

// becomes asks a health endpoint until its answer has the wanted code.
func becomes(t *testing.T, o agent.Config, path string, want int, ended <-chan error) {
	t.Helper()
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	at := strings.TrimSuffix(o.Node.APIURL, "/patroni") + path
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(limit)
	for {
		resp, err := client.Get(at)
		if err == nil {
			_ = resp.Body.Close()
			if resp.StatusCode == want {
				return
			}
		}
		select {
		case <-tick.C:
		case err := <-ended:
			t.Fatalf("the agent %s has ended: %v", o.Name, err)
		case <-timeout:
			t.Fatalf("%s never answers %d: %v, %v", at, want, resp, err)
		}
	}
}

// run keeps an agent until ctx ends. With OwnServer, its API is a part of another server, below
// /db.
func run(ctx context.Context, etcd string, o agent.Config) (err error) {
	if o.Store, err = etcd3.New(etcd3.Config{Endpoints: []string{etcd}}); err != nil {
		return err
	}
	defer o.Store.Close()
	if !o.OwnServer {
		return agent.Run(ctx, o)
	}
	a, err := agent.New(ctx, o)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/db/", http.StripPrefix("/db", a.Handler()))
	at, err := url.Parse(o.Node.APIURL)
	if err != nil {
		return err
	}
	server := &http.Server{Addr: at.Host, Handler: mux}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServe() }()
	defer func() { _ = server.Close(); <-served }()
	return a.Run(ctx)
}

// start runs an agent until stop is called, which waits for its end.
func start(t *testing.T, etcd string, o agent.Config) (ended <-chan error, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done, result := make(chan struct{}), make(chan error, 1)
	go func() {
		result <- run(ctx, etcd, o)
		close(done)
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(func() { stop(); killServer(t, o) })
	return result, stop
}

// killServer ends a server that its agent has left running.
func killServer(t *testing.T, o agent.Config) {
	raw, err := os.ReadFile(filepath.Join(o.Postgres.DataDir, "postmaster.pid"))
	if err != nil {
		return
	}
	line, _, _ := strings.Cut(string(raw), "\n")
	if pid, err := strconv.Atoi(line); err == nil && pid > 1 {
		t.Errorf("the server of %s was left running", o.Name)
		_ = syscall.Kill(pid, syscall.SIGQUIT)
	}
}

// Two agents share a cluster: one with a server of its own, and one whose API is below a path of
// another server.
func TestAgent(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd and PostgreSQL servers")
	}
	bin, endpoint := pgtest.BinDir(t), servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	settings := ha.DefaultSettings()
	settings.Postgres.Parameters = map[string]string{"unix_socket_directories": os.TempDir()}
	settings.Postgres.HBA = agent.DefaultHBA()
	configure := func(name, path string) agent.Config {
		listen := net.JoinHostPort("127.0.0.1", strconv.Itoa(pgtest.FreePort(t)))
		return agent.Config{Name: name, Scope: "example", Host: "127.0.0.1", Settings: &settings, Server: rest.ServerConfig{Listen: listen},
			Node: ha.Config{APIURL: "http://" + listen + path + "/patroni"},
			Postgres: instance.Config{DataDir: filepath.Join(t.TempDir(), "data"), BinDir: bin, Port: pgtest.FreePort(t),
				Superuser: instance.Credentials{Password: "secret"}, Replication: instance.Credentials{Username: "replicator", Password: "secret"}}}
	}
	a, b := configure("a", ""), configure("b", "/db")
	b.OwnServer, b.Server.Listen = true, ""
	var roles []string // of a
	a.Node.OnRole = func(_, now dcs.Role, _ *ha.Status) { roles = append(roles, string(now)) }
	endedA, stopA := start(t, endpoint, a)
	becomes(t, a, "/primary", http.StatusOK, endedA)
	becomes(t, a, "/replica", http.StatusServiceUnavailable, endedA)
	endedB, stopB := start(t, endpoint, b)
	becomes(t, b, "/replica", http.StatusOK, endedB)

	members, err := restclient.New(restclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c := load(t, endpoint)
	if said, err := members.Operator(c.APIURLs()...).Switchover(t.Context(), restclient.HandoverRequest{Leader: c.LeaderName()}); err != nil {
		t.Fatalf("switchover: %s, %v", said, err)
	}
	becomes(t, b, "/primary", http.StatusOK, endedB)
	becomes(t, a, "/replica", http.StatusOK, endedA)

	stopB() // hands over
	if err := <-endedB; err != nil {
		t.Errorf("the end of b: %v", err)
	}
	becomes(t, a, "/primary", http.StatusOK, endedA)
	if _, err := os.Stat(filepath.Join(b.Postgres.DataDir, "postmaster.pid")); err == nil {
		t.Error("PostgreSQL runs on after the orderly end of its agent")
	}
	if c := load(t, endpoint); len(c.Members) != 1 || c.LeaderName() != "a" {
		t.Errorf("leader %s, members: %v", c.LeaderName(), c.Members)
	}
	stopA()
	if err := <-endedA; err != nil {
		t.Errorf("the end of a: %v", err)
	}
	if c := load(t, endpoint); len(c.Members) != 0 {
		t.Errorf("members: %v", c.Members)
	}
	if got := strings.Join(roles, " "); got != "uninitialized replica primary demoted replica promoted primary demoted" {
		t.Errorf("a was %s", got)
	}
}

// load reads the cluster.
func load(t *testing.T, endpoint string) dcs.Cluster {
	t.Helper()
	backend, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer backend.Close()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	c, err := dcs.NewClient(backend, dcs.Options{Scope: "example"}).Load(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestWithoutPostgreSQL(t *testing.T) {
	err := run(t.Context(), "127.0.0.1:1", agent.Config{Name: "a", Scope: "example", Host: "127.0.0.1",
		Postgres: instance.Config{DataDir: filepath.Join(t.TempDir(), "data"), BinDir: t.TempDir(), Replication: instance.Credentials{Username: "replicator"}}})
	if err == nil || !strings.Contains(err.Error(), "bin_dir") {
		t.Errorf("no PostgreSQL there: %v", err)
	}
}
