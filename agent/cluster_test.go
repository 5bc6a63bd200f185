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
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func TestMain(m *testing.M) { pgtest.Guard(m, func(m *testing.M) { goleak.VerifyTestMain(m) }) }

// waitTimeout ends a test that hangs.
const waitTimeout = 2 * time.Minute

// waitForStatus polls a health endpoint until it responds with the wanted status code.
func waitForStatus(t *testing.T, o agent.Config, path string, want int, ended <-chan error) {
	t.Helper()
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	at := strings.TrimSuffix(o.Node.APIURL, "/patroni") + path
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(waitTimeout)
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

// runAgent runs an agent until ctx ends. With OwnServer, it serves the API below /db of a separate
// HTTP server.
func runAgent(ctx context.Context, etcd string, o agent.Config) (err error) {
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

// startAgent runs an agent in the background. stop cancels it and waits for it to end.
func startAgent(t *testing.T, etcd string, o agent.Config) (ended <-chan error, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done, result := make(chan struct{}), make(chan error, 1)
	go func() {
		result <- runAgent(ctx, etcd, o)
		close(done)
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(func() { stop(); killServer(t, o) })
	return result, stop
}

// killServer kills a server that its agent has left running.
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

// localConfig returns the configuration of an agent on free ports of this machine. Its REST API is
// published below apiPath.
func localConfig(t *testing.T, name, apiPath string) agent.Config {
	t.Helper()
	settings := ha.DefaultSettings()
	settings.Postgres.Parameters = map[string]string{"unix_socket_directories": os.TempDir()}
	settings.Postgres.HBA = agent.DefaultHBA()
	listen := net.JoinHostPort("127.0.0.1", strconv.Itoa(pgtest.FreePort(t)))
	return agent.Config{
		Name:     name,
		Scope:    "example",
		Host:     "127.0.0.1",
		Settings: &settings,
		Server:   rest.ServerConfig{Listen: listen},
		Node:     ha.Config{APIURL: "http://" + listen + apiPath + "/patroni"},
		Postgres: instance.Config{
			DataDir:     filepath.Join(t.TempDir(), "data"),
			BinDir:      pgtest.BinDir(t),
			Port:        pgtest.FreePort(t),
			Superuser:   instance.Credentials{Password: "secret"},
			Replication: instance.Credentials{Username: "replicator", Password: "secret"},
		},
	}
}

// Two agents form a cluster. One runs its own HTTP server, and the API of the other is mounted
// below a path of the caller's server.
func TestAgent(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd and PostgreSQL servers")
	}
	endpoint := servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	a, b := localConfig(t, "a", ""), localConfig(t, "b", "/db")
	b.OwnServer, b.Server.Listen = true, ""
	var roles []string // of a
	a.Node.OnRole = func(_, now dcs.Role, _ *ha.Status) { roles = append(roles, string(now)) }
	endedA, stopA := startAgent(t, endpoint, a)
	waitForStatus(t, a, "/primary", http.StatusOK, endedA)
	waitForStatus(t, a, "/replica", http.StatusServiceUnavailable, endedA)
	endedB, stopB := startAgent(t, endpoint, b)
	waitForStatus(t, b, "/replica", http.StatusOK, endedB)

	members, err := restclient.New(restclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c := loadCluster(t, endpoint)
	request := restclient.HandoverRequest{Leader: c.LeaderName()}
	if result, err := members.Operator(c.APIURLs()...).Switchover(t.Context(), request); err != nil {
		t.Fatalf("switchover: %s, %v", result, err)
	}
	waitForStatus(t, b, "/primary", http.StatusOK, endedB)
	waitForStatus(t, a, "/replica", http.StatusOK, endedA)

	stopB() // hands over
	if err := <-endedB; err != nil {
		t.Errorf("stop b: %v", err)
	}
	waitForStatus(t, a, "/primary", http.StatusOK, endedA)
	if _, err := os.Stat(filepath.Join(b.Postgres.DataDir, "postmaster.pid")); err == nil {
		t.Error("PostgreSQL is still running after a clean shutdown of its agent")
	}
	if c := loadCluster(t, endpoint); len(c.Members) != 1 || c.LeaderName() != "a" {
		t.Errorf("leader %s, members: %v", c.LeaderName(), c.Members)
	}
	stopA()
	if err := <-endedA; err != nil {
		t.Errorf("stop a: %v", err)
	}
	if c := loadCluster(t, endpoint); len(c.Members) != 0 {
		t.Errorf("members: %v", c.Members)
	}
	const wantRoles = "uninitialized replica primary demoted replica promoted primary demoted"
	if got := strings.Join(roles, " "); got != wantRoles {
		t.Errorf("the roles of a were %q, want %q", got, wantRoles)
	}
}

func TestReloadKeepsTheDynamicConfiguration(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	cfg := localConfig(t, "a", "")
	cfg.Store, cfg.Node.BootstrapConfig = memory.New(memory.Options{}).Backend(), []byte(`{"synchronous_mode":true}`)
	defer cfg.Store.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	a, err := agent.New(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	defer func() { cancel(); <-ended; killServer(t, cfg) }()
	await := func(wanted func(*ha.Status) bool) ha.Settings {
		t.Helper()
		status, err := a.Node().Wait(ctx, wanted)
		if err != nil {
			t.Fatal(err)
		}
		return status.Settings
	}
	await(func(s *ha.Status) bool { return s.Cluster.Config != nil && s.Writable(a.Node().Now()) })

	next := *cfg.Settings
	next.MaximumLagOnFailover = 12345
	if err := a.Reload(next, nil); err != nil {
		t.Fatal(err)
	}
	if s := await(func(s *ha.Status) bool { return s.Settings.MaximumLagOnFailover == 12345 }); !s.Sync.On() {
		t.Error("the reload has switched synchronous mode off")
	}
	version := a.Node().Status().Cluster.Config.Version
	if err := a.Store().PutConfig(ctx, version, []byte(`{"loop_wait":7}`)); err != nil {
		t.Fatal(err)
	}
	s := await(func(s *ha.Status) bool { return s.Settings.LoopWait == 7*time.Second })
	if s.MaximumLagOnFailover != 12345 {
		t.Error("a change of the dynamic configuration has undone the reload")
	}
}

// loadCluster reads the cluster from etcd.
func loadCluster(t *testing.T, endpoint string) dcs.Cluster {
	t.Helper()
	backend, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer backend.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	c, err := dcs.NewClient(backend, dcs.Options{Scope: "example"}).Load(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestWithoutPostgreSQL(t *testing.T) {
	err := runAgent(t.Context(), "127.0.0.1:1", agent.Config{
		Name:  "a",
		Scope: "example",
		Host:  "127.0.0.1",
		Postgres: instance.Config{
			DataDir:     filepath.Join(t.TempDir(), "data"),
			BinDir:      t.TempDir(),
			Replication: instance.Credentials{Username: "replicator"},
		},
	})
	if err == nil || !strings.Contains(err.Error(), "bin_dir") {
		t.Errorf("got %v, want an error about bin_dir", err)
	}
}
