package main

import (
	"context"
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
	"github.com/tanist-ha/tanist/internal/testing/freeport"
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
	agent := exec.CommandContext(ctx, os.Args[0])
	agent.Env = append(os.Environ(),
		"NAME=a",
		"HOST="+host,
		"PGDATA="+data,
		"PGPASSWORD=secret",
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
	_ = agent.Process.Signal(syscall.SIGTERM)
	if err := agent.Wait(); err != nil || !isPrimary {
		t.Errorf("became primary: %t, exit: %v\n%s", isPrimary, err, stderr)
	}
	if _, err := os.Stat(filepath.Join(data, "postmaster.pid")); err == nil {
		t.Error("PostgreSQL is still running after a clean shutdown of its agent")
	}
}
