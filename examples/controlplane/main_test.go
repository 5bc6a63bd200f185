package main

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) {
	if os.Getenv("ETCD") != "" { // started by the test: this is the example
		main()
		return
	}
	pgtest.Main(m)
}

// lead makes member the leader of a cluster whose members do what they are asked at api.
func lead(t *testing.T, store dcs.Backend, scope, member, api string) {
	t.Helper()
	prefix := dcs.Prefix("", scope)
	tx := dcs.Txn{Do: []dcs.Write{{Key: prefix + "leader", Value: []byte(member)}}}
	for _, name := range []string{"a", "b"} {
		tx.Do = append(tx.Do, dcs.Write{Key: prefix + "members/" + name, Value: fmt.Appendf(nil, `{"api_url":%q}`, api)})
	}
	if _, err := store.Apply(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
}

func TestExample(t *testing.T) {
	endpoint := servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	told := map[string]chan struct{}{} // closed when the program has said it
	for _, line := range []string{"one is led by a", "one is led by b", "two is led by b"} {
		told[line] = make(chan struct{})
	}
	// what a cluster's answer waits for
	before := map[string][]string{"one": {"one is led by a"}, "three": {"one is led by b", "two is led by b"}}
	for _, scope := range []string{"one", "two", "three"} {
		var api *httptest.Server
		api = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method+r.URL.Path != "POST/switchover" {
				t.Errorf("%s %s", r.Method, r.URL)
			}
			for _, line := range before[scope] {
				select {
				case <-told[line]:
				case <-r.Context().Done():
				}
			}
			if scope == "three" {
				http.Error(w, "no standby is ready", http.StatusPreconditionFailed)
				return
			}
			lead(t, store, scope, "b", api.URL+"/patroni")
			fmt.Fprint(w, "Successfully switched over to \"b\"")
		}))
		defer api.Close()
		lead(t, store, scope, "a", api.URL+"/patroni")
	}

	program := exec.CommandContext(t.Context(), os.Args[0], "one", "two", "three")
	program.Env = append(os.Environ(), "ETCD="+endpoint)
	out, err := program.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	var said []string
	for s := bufio.NewScanner(out); s.Scan(); {
		line := regexp.MustCompile(`^\S+ \S+ `).ReplaceAllString(s.Text(), "")
		if seen := told[line]; seen != nil && !slices.Contains(said, line) {
			close(seen)
		}
		said = append(said, line)
	}
	if err := program.Wait(); err == nil {
		t.Error("a refusal does not end the program")
	}
	if !slices.Contains(said, `one Successfully switched over to "b"`) || !strings.Contains(said[len(said)-1], "412: no standby is ready") {
		t.Errorf("%q", said)
	}
}
