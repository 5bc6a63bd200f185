package agent_test

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/postgres/pgtest"
	"github.com/tanist-ha/tanist/rest"
)

// TestFormerNamespace upgrades members of a cluster whose namespace is "/". Release 0.1.0 kept its
// keys below /service/: an agent of today leads no second cluster beside its members, nor after
// them, and goes on with their keys when it is told to.
func TestFormerNamespace(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd and a PostgreSQL server")
	}
	bin, endpoint := pgtest.BinDir(t), servertest.StartEtcd(t, servertest.EtcdOptions{})[0].Endpoint
	settings := ha.DefaultSettings()
	settings.Postgres.Parameters = map[string]string{"unix_socket_directories": os.TempDir()}
	settings.Postgres.HBA = agent.DefaultHBA()
	configure := func(name, namespace string) agent.Config {
		listen := net.JoinHostPort("127.0.0.1", strconv.Itoa(pgtest.FreePort(t)))
		return agent.Config{Name: name, Scope: "example", Namespace: namespace, Host: "127.0.0.1", Settings: &settings,
			Server: rest.ServerConfig{Listen: listen}, Node: ha.Config{APIURL: "http://" + listen + "/patroni"},
			Postgres: instance.Config{DataDir: filepath.Join(t.TempDir(), "data"), BinDir: bin, Port: pgtest.FreePort(t),
				Superuser: instance.Credentials{Password: "secret"}, Replication: instance.Credentials{Username: "replicator", Password: "secret"}}}
	}
	refused := func(o agent.Config) {
		t.Helper()
		ended, _ := start(t, endpoint, o)
		former := (*dcs.FormerError)(nil)
		if err := <-ended; !errors.As(err, &former) || former.Former != "/service/example/" {
			t.Errorf("%s ended with %v", o.Name, err)
		}
		if _, err := os.Stat(filepath.Join(o.Postgres.DataDir, "postmaster.pid")); err == nil {
			t.Errorf("%s has started a server", o.Name)
		}
	}
	a := configure("a", "") // its keys are those of 0.1.0 with "/"
	ended, stop := start(t, endpoint, a)
	becomes(t, a, "/primary", http.StatusOK, ended)
	refused(configure("b", "/"))
	stop()
	a.Namespace = "/"
	refused(a)

	store, err := etcd3.New(etcd3.Config{Endpoints: []string{endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if s, err := store.Read(t.Context(), "/example/"); err != nil || len(s.Entries) > 0 {
		t.Errorf("keys of a second cluster: %v, %v", s.Entries, err)
	}
	a.Namespace = "service"
	ended, _ = start(t, endpoint, a)
	becomes(t, a, "/primary", http.StatusOK, ended)
}
