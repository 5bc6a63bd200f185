package setup

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// unknownName is too long for DNS, so that no name server is asked.
var unknownName = strings.Repeat("x", 64)

// The data directories are created just before the distribution's server is stopped.
func TestInitRefusesBeforeItChangesTheHost(t *testing.T) {
	taken, err := net.Listen("tcp", "127.77.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	o := newOptions(t)
	versions := o.DataDir + "-binaries"
	wantError(t, os.Mkdir(versions, 0o755), "")
	for _, major := range []string{"14", "15", "16", "17", "18", "19"} { // one of them is right
		wantError(t, os.Symlink(pgtest.BinDir(t), versions+"/"+major), "")
	}
	for variable, want := range map[string]string{
		"RESTAPI_LISTEN=" + taken.Addr().String():             "cannot be used",
		"EMBEDETCD_CLIENT_ADVERTISE=" + unknownName + ":2379": "resolve this host's address",
		"POSTGRESQL_BIN_DIR=" + versions + "/13":              "PostgreSQL is not installed in",
		"TLS_SECRET=" + strings.Repeat("a", 32):               "secret",
	} {
		wantError(t, runInit(t, o, "", "PATRONI_"+variable), want)
		if _, err := os.Stat(o.DataDir); err == nil {
			t.Fatalf("%s is refused too late", variable)
		}
	}
}

func TestConnectToSelf(t *testing.T) {
	wantError(t, connectToSelf(t.Context(), "127.77.0.1:2379", "127.77.0.1:2379"), "")
	wantError(t, connectToSelf(t.Context(), "127.77.0.1:2379", "127.77.0.2:2379"), "refused")
}

func TestSomeMemberMustResolve(t *testing.T) {
	h := host{Options: Options{Out: t.Output()}}
	e := &config.EmbedEtcd{Name: "a", InitialCluster: []config.EtcdMember{
		{Name: "a", URL: "https://127.77.0.1:2380"}, {Name: "b", URL: "https://" + unknownName + ":2380"},
	}}
	wantError(t, h.checkPeerNames(t.Context(), e), "resolve the members")
	e.InitialCluster = append(e.InitialCluster, config.EtcdMember{Name: "c", URL: "https://127.77.0.3:2380"})
	wantError(t, h.checkPeerNames(t.Context(), e), "")
}

func TestParseMember(t *testing.T) {
	for text, want := range map[string]string{
		"node1": "node1:8008", "https://node1": "node1:8008", "http://u:p@node1:8009/patroni": "node1:8009",
		"HTTPS://[::1]/": "[::1]:8008", "postgres://node1:5432": "", "https://": "", "https://a b": "",
	} {
		if got, err := parseMember(text); (err != nil) != (want == "") || err == nil && got.String() != want {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
}
