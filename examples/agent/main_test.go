package main

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/freeport"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) {
	if os.Getenv("ETCD") != "" { // the test has started this process as the example
		main()
		return
	}
	pgtest.Guard(m, func(m *testing.M) { os.Exit(m.Run()) })
}

// freeHost returns a loopback address on which the default ports are free.
func freeHost(t *testing.T) string {
	t.Helper()
	for range 100 {
		host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(250), rand.IntN(250), 1+rand.IntN(250))
		if freeport.Free(host, 5432) && freeport.Free(host, 8008) {
			return host
		}
	}
	t.Fatal("the ports 5432 and 8008 are taken at all addresses")
	return ""
}

func TestExample(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd and PostgreSQL")
	}
	bin, endpoint := pgtest.BinDir(t), servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := dcs.NewClient(store, dcs.Options{Scope: "main"})
	// The default socket directory belongs to the user postgres.
	sockets := fmt.Sprintf(`{"postgresql":{"parameters":{"unix_socket_directories":%q}}}`, os.TempDir())
	if err := cluster.PutConfig(ctx, 0, []byte(sockets)); err != nil {
		t.Fatal(err)
	}

	host, data := freeHost(t), filepath.Join(t.TempDir(), "data")
	password := cryptorand.Text()
	agent := exec.CommandContext(ctx, os.Args[0])
	agent.Env = append(os.Environ(),
		"NAME=a",
		"HOST="+host,
		"PGDATA="+data,
		"PGPASSWORD=secret",
		"API_PASSWORD="+password,
		"ETCD="+endpoint,
		"PATH="+bin+":"+os.Getenv("PATH"),
	)
	stderr := &strings.Builder{}
	agent.Stderr = stderr
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	isPrimary := false
	for update := range cluster.Watch(ctx) {
		for _, m := range update.Members {
			isPrimary = isPrimary || m.Data.State == dcs.StateRunning && m.Data.Role == dcs.RolePrimary
		}
		if isPrimary {
			break
		}
	}
	resp, err := http.Get("http://" + host + ":8008/primary")
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("GET /primary: %+v, %v", resp, err)
	}
	checkOnlyTheLoginChangesSettings(t, "http://"+host+":8008/config", password, cluster)
	_ = agent.Process.Signal(syscall.SIGTERM)
	if err := agent.Wait(); err != nil || !isPrimary {
		t.Errorf("became primary: %t, exit: %v\n%s", isPrimary, err, stderr)
	}
	if _, err := os.Stat(filepath.Join(data, "postmaster.pid")); err == nil {
		t.Error("PostgreSQL is still running after a clean shutdown of its agent")
	}
}

func checkOnlyTheLoginChangesSettings(t *testing.T, url, password string, cluster *dcs.Client) {
	for _, tc := range []struct {
		who, password string
		want          int
	}{
		{"a stranger", "", http.StatusUnauthorized},
		{"a wrong password", "guess", http.StatusUnauthorized},
		{"the operator", password, http.StatusOK},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, url, strings.NewReader(`{"loop_wait":7}`))
		if err != nil {
			t.Error(err)
			return
		}
		if tc.password != "" {
			req.SetBasicAuth("admin", tc.password)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Errorf("PATCH /config by %s: %v", tc.who, err)
			return
		}
		resp.Body.Close()
		keys, err := cluster.Load(t.Context())
		changed := err == nil && strings.Contains(string(keys.Config.Raw), "loop_wait")
		if err != nil || resp.StatusCode != tc.want || changed != (tc.want == http.StatusOK) {
			t.Errorf("PATCH /config by %s: %s; changed: %t, %v", tc.who, resp.Status, changed, err)
		}
	}
}

func TestNoStartWithoutAPassword(t *testing.T) {
	t.Setenv("API_PASSWORD", "")
	if err := run(); err == nil || !strings.Contains(err.Error(), "API_PASSWORD") {
		t.Errorf("got the error %v, want one that names API_PASSWORD", err)
	}
}
