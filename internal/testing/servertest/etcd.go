package servertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/freeport"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// EtcdOptions change how servers are started. The zero value is one server without TLS.
type EtcdOptions struct {
	Members int      // 0 means 1
	Args    []string // added to the command line, e.g. "--auth-token-ttl=1"
	TLS     *TLS     // nil: plain HTTP for clients
	Host    string   // where clients are served; "" means 127.0.0.1
	Tool    string   // the server is one of internal/testing/testtools, e.g. "etcd36"; "" means the installed one

	Isolable bool // members talk to each other through proxies, for Isolate
}

// Etcd is one etcd process. It can be killed and started again on its ports and data.
type Etcd struct {
	Process
	Endpoint string // http://127.0.0.1:PORT or https://...
	dataDir  string
	http     *http.Client
	peers    *peers // nil: not Isolable
	peerPort int
}

// StartEtcd runs a cluster for t and returns when it serves. Without the etcd program the test is
// skipped, or failed if CI is set.
func StartEtcd(t testing.TB, o EtcdOptions) []*Etcd {
	t.Helper()
	program, err := findEtcd(o.Tool)
	if err != nil {
		pgtest.Missing(t, err.Error())
	}
	servers, err := prepareEtcd(t.TempDir(), program, o)
	if err != nil {
		t.Fatal(err)
	}
	if p := servers[0].peers; p != nil {
		t.Cleanup(p.close)
	}
	t.Cleanup(servers[0].http.CloseIdleConnections) // all have the same client
	Start(t, servers)
	return servers
}

// findEtcd names the program of the server.
func findEtcd(tool string) (string, error) {
	if tool != "" {
		return testtools.Path(tool)
	}
	program, err := exec.LookPath("etcd")
	if err != nil {
		return "", errors.New("etcd is not installed (Debian: etcd-server)")
	}
	return program, nil
}

func prepareEtcd(dir, program string, o EtcdOptions) ([]*Etcd, error) {
	n := max(o.Members, 1)
	ports, err := freeport.Get(2 * n)
	if err != nil {
		return nil, err
	}
	clientPorts, peerPorts := ports[:n], ports[n:]
	fronts, links := peerPorts, (*peers)(nil)
	if o.Isolable {
		if links, fronts, err = newPeers(peerPorts); err != nil {
			return nil, err
		}
	}
	client, err := o.TLS.HTTPClient()
	if err != nil {
		return nil, err
	}
	scheme := "http"
	if o.TLS != nil {
		scheme = "https"
	}
	peer := func(port int) string { return fmt.Sprintf("http://127.0.0.1:%d", port) }
	var cluster []string
	for i := range n {
		cluster = append(cluster, fmt.Sprintf("m%d=%s", i, peer(fronts[i])))
	}
	var servers []*Etcd
	for i := range n {
		name := fmt.Sprintf("m%d", i)
		s := &Etcd{Endpoint: scheme + "://" + net.JoinHostPort(cmp.Or(o.Host, "127.0.0.1"), strconv.Itoa(clientPorts[i])), http: client, dataDir: filepath.Join(dir, name),
			peers: links, peerPort: peerPorts[i]}
		s.Program, s.LogFile, s.Serves = "etcd", filepath.Join(dir, name+".log"), s.healthy
		s.Args = []string{program, "--name", name, "--data-dir", s.dataDir, "--logger", "zap", "--log-level", "warn",
			"--listen-client-urls", s.Endpoint, "--advertise-client-urls", s.Endpoint,
			"--listen-peer-urls", peer(peerPorts[i]), "--initial-advertise-peer-urls", peer(fronts[i]),
			"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-token", filepath.Base(dir)}
		if t := o.TLS; t != nil {
			s.Args = append(s.Args, "--cert-file", t.Server.Cert, "--key-file", t.Server.Key, "--trusted-ca-file", t.CA, "--client-cert-auth")
		}
		s.Args = append(s.Args, o.Args...)
		servers = append(servers, s)
	}
	return servers, nil
}

// EtcdEndpoints lists where servers listen.
func EtcdEndpoints(servers []*Etcd) []string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Endpoint)
	}
	return all
}

// Wipe removes the data of a killed server: a Restart makes a new, empty store. With one member,
// etcd gives it the old identity.
func (s *Etcd) Wipe() error { return os.RemoveAll(s.dataDir) }

// PeerURL is where the other members talk to the server.
func (s *Etcd) PeerURL() string { return fmt.Sprintf("http://127.0.0.1:%d", s.peerPort) }

// healthy reports whether the server reports health, which needs a leader.
func (s *Etcd) healthy(ctx context.Context) bool {
	resp, err := s.get(ctx, "/health")
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// Handled counts the gRPC requests that the server has finished since its start, by method ("Txn",
// "LeaseKeepAlive") and by result code ("Txn OK"), from its own metrics.
func (s *Etcd) Handled(ctx context.Context) (map[string]int, error) {
	resp, err := s.get(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	counts := map[string]int{}
	err = Count(resp.Body, "grpc_server_handled_total", func(label func(string) string, n int) {
		counts[label("grpc_method")] += n
		counts[label("grpc_method")+" "+label("grpc_code")] += n
	})
	return counts, err
}

func (s *Etcd) get(ctx context.Context, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Endpoint+path, nil)
	if err != nil {
		return nil, err
	}
	return s.http.Do(req)
}
