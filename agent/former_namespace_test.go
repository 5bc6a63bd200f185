package agent_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestFormerNamespace upgrades members of a cluster whose namespace is "/". Release 0.1.0 kept such
// a cluster's keys below /service/. A current agent must not start a second cluster, whether the
// old members are running or not. It uses the old keys when it is configured to.
func TestFormerNamespace(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd and a PostgreSQL server")
	}
	endpoint := servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	configure := func(name, namespace string) agent.Config {
		cfg := localConfig(t, name, "")
		cfg.Namespace = namespace
		return cfg
	}
	expectRefusal := func(o agent.Config) {
		t.Helper()
		ended, _ := startAgent(t, endpoint, o)
		former := (*dcs.FormerError)(nil)
		if err := <-ended; !errors.As(err, &former) || former.Former != "/service/example/" {
			t.Errorf("%s ended with %v", o.Name, err)
		}
		if _, err := os.Stat(filepath.Join(o.Postgres.DataDir, "postmaster.pid")); err == nil {
			t.Errorf("%s has started a server", o.Name)
		}
	}
	a := configure("a", "") // writes the keys that 0.1.0 wrote for the namespace "/"
	ended, stop := startAgent(t, endpoint, a)
	waitForStatus(t, a, "/primary", http.StatusOK, ended)
	expectRefusal(configure("b", "/"))
	stop()
	a.Namespace = "/"
	expectRefusal(a)

	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if s, err := store.Read(t.Context(), "/example/"); err != nil || len(s.Entries) > 0 {
		t.Errorf("keys of a second cluster: %v, %v", s.Entries, err)
	}
	a.Namespace = "service"
	ended, _ = startAgent(t, endpoint, a)
	waitForStatus(t, a, "/primary", http.StatusOK, ended)
}
