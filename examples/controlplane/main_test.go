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
	if os.Getenv("ETCD") != "" { // the test has started this process as the example
		main()
		return
	}
	pgtest.Main(m)
}

// setLeader writes a cluster of the members a and b, which both have their REST API at api.
func setLeader(t *testing.T, store dcs.Backend, scope, member, api string) {
	t.Helper()
	prefix := dcs.Prefix("", scope)
	tx := dcs.Txn{Do: []dcs.Write{{Key: prefix + "leader", Value: []byte(member)}}}
	for _, name := range []string{"a", "b"} {
		tx.Do = append(tx.Do, dcs.Write{
			Key:   prefix + "members/" + name,
			Value: fmt.Appendf(nil, `{"api_url":%q}`, api),
		})
	}
	if _, err := store.Apply(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
}

// startCluster fakes a cluster that a leads. Its switchover waits until all of the channels are
// closed. Then it succeeds, unless refuse is set.
func startCluster(t *testing.T, store dcs.Backend, scope string, refuse bool, waitFor ...chan struct{}) {
	t.Helper()
	var api *httptest.Server
	api = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != "/switchover" {
			t.Errorf("unexpected request: %s %s", r.Method, r.URL)
		}
		for _, c := range waitFor {
			select {
			case <-c:
			case <-r.Context().Done():
			}
		}
		if refuse {
			http.Error(w, "no standby is ready", http.StatusPreconditionFailed)
			return
		}
		setLeader(t, store, scope, "b", api.URL+"/patroni")
		fmt.Fprint(w, `Successfully switched over to "b"`)
	}))
	t.Cleanup(api.Close)
	setLeader(t, store, scope, "a", api.URL+"/patroni")
}

func TestExample(t *testing.T) {
	endpoint := servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	logged := map[string]chan struct{}{} // each is closed when the program has logged that line
	for _, line := range []string{"one is led by a", "one is led by b", "two is led by b"} {
		logged[line] = make(chan struct{})
	}
	startCluster(t, store, "one", false, logged["one is led by a"])
	startCluster(t, store, "two", false)
	startCluster(t, store, "three", true, logged["one is led by b"], logged["two is led by b"])

	program := exec.CommandContext(t.Context(), os.Args[0], "one", "two", "three")
	program.Env = append(os.Environ(), "ETCD="+endpoint)
	out, err := program.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	timestamp := regexp.MustCompile(`^\S+ \S+ `)
	var lines []string
	for s := bufio.NewScanner(out); s.Scan(); {
		line := timestamp.ReplaceAllString(s.Text(), "")
		if c := logged[line]; c != nil && !slices.Contains(lines, line) {
			close(c)
		}
		lines = append(lines, line)
	}
	if err := program.Wait(); err == nil {
		t.Error("the program did not fail after a refusal")
	}
	if !slices.Contains(lines, `one Successfully switched over to "b"`) {
		t.Fatalf("the switchover was not logged: %q", lines)
	}
	if !strings.Contains(lines[len(lines)-1], "412: no standby is ready") {
		t.Errorf("the last line is not the refusal: %q", lines)
	}
}
