package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) {
	if os.Getenv("ETCD") != "" { // the test has started this process as the example
		main()
		return
	}
	pgtest.Main(m)
}

// fakeMember enters a member into the store, and serves its REST API. If pending is set, its
// settings wait until it is restarted with the right password.
func fakeMember(t *testing.T, store dcs.Backend, scope, name string, role dcs.Role, pending bool) {
	t.Helper()
	var restarted atomic.Bool
	var api *httptest.Server
	state := func() string {
		return fmt.Sprintf(`{"api_url":%q,"state":"running","role":%q,"replication_state":"streaming",`+
			`"pending_restart":%t,"postmaster_start_time":"%t"}`,
			api.URL+"/patroni", role, pending && !restarted.Load(), restarted.Load())
	}
	api = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		switch {
		case r.Method == http.MethodGet:
			fmt.Fprint(w, state())
		case r.URL.Path == "/restart" && password == "secret" && pending && !restarted.Swap(true):
			put(t, store, scope, "members/"+name, state())
		default:
			t.Errorf("%s of %s: unexpected request: %s %s", name, scope, r.Method, r.URL)
		}
	}))
	t.Cleanup(api.Close)
	put(t, store, scope, "members/"+name, state())
}

func put(t *testing.T, store dcs.Backend, scope, key, value string) {
	write := dcs.Write{Key: dcs.Prefix("", scope) + key, Value: []byte(value)}
	if _, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{write}}); err != nil {
		t.Error(err)
	}
}

func TestExample(t *testing.T) {
	endpoint := servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for _, scope := range []string{"pair", "alone"} {
		put(t, store, scope, "config", `{"loop_wait":1}`)
		put(t, store, scope, "leader", "a")
		fakeMember(t, store, scope, "a", dcs.RolePrimary, scope == "alone")
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	program := exec.CommandContext(ctx, os.Args[0])
	program.Env = append(os.Environ(), "ETCD="+endpoint, "API_PASSWORD=secret")
	out, err := program.StderrPipe()
	if err == nil {
		err = program.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines, log := bufio.NewScanner(out), ""
	await := func(text string) {
		t.Helper()
		for !strings.Contains(log, text) {
			if !lines.Scan() {
				t.Fatalf("the program has not logged %q:\n%s", text, log)
			}
			log += lines.Text() + "\n"
		}
	}
	await("pair is led by a")
	await("alone is not restarted (no-candidate)")
	fakeMember(t, store, "pair", "b", dcs.RoleReplica, true)
	await("pair restart on member b")
	await("pair is restarted")
	put(t, store, "pair", "leader", "b")
	await("pair is led by b")
	if err := errors.Join(program.Process.Signal(os.Interrupt), program.Wait()); err != nil {
		t.Errorf("the end of the program: %v", err)
	}
}
