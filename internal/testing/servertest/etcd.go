package servertest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// EtcdOptions change how servers are started. The zero value is one server without TLS.
type EtcdOptions struct {
	Members int      // 0 means 1
	Args    []string // added to the command line, e.g. "--auth-token-ttl=1"
	TLS     *TLS     // nil for plain HTTP
	Host    string   // where clients are served; empty means 127.0.0.1
	Tool    string   // a program of package testtools, e.g. "etcd36"; empty for Debian's etcd

	Isolable bool // members reach each other through proxies, which Isolate needs
}

// Etcd is one etcd process. It can be killed and started again on its ports and data.
type Etcd struct {
	Process
	Endpoint string // http://127.0.0.1:PORT or https://...
	config   *launcher.Etcd
	http     *http.Client
	proxies  *peerProxies // nil unless Isolable
}

// StartEtcd runs a cluster for t and returns when it is ready. If etcd is missing, the test is
// skipped, or fails if CI is set.
func StartEtcd(t testing.TB, o EtcdOptions) []*Etcd {
	t.Helper()
	SkipIfShort(t)
	client, err := o.TLS.HTTPClient()
	if err != nil {
		t.Fatal(err)
	}
	options := launcher.EtcdOptions{
		Members:  o.Members,
		Tool:     o.Tool,
		ClientIP: o.Host,
		Args:     o.Args,
		TLS:      o.TLS.serverFiles(),
		Client:   client,
	}
	var proxies *peerProxies
	if o.Isolable {
		proxies = &peerProxies{links: map[*peerLink]struct{}{}}
		t.Cleanup(proxies.close)
		options.ProxyPeers = proxies.listen
	}
	members, err := launcher.PrepareEtcd(launcher.Localhost(t.TempDir()), options)
	endUnlessPrepared(t, err)
	var servers []*Etcd
	for _, m := range members {
		servers = append(servers, newEtcd(m, client, proxies))
	}
	t.Cleanup(client.CloseIdleConnections)
	Start(t, servers)
	return servers
}

// JoinEtcd starts one more server for t, with empty data, in the cluster that consists of others.
// It first calls announce with the new peer URL. announce must add the member, as `etcdctl member
// add` does.
func JoinEtcd(t testing.TB, others []*Etcd, announce func(peer string) error) *Etcd {
	t.Helper()
	var members []*launcher.Etcd
	for _, other := range others {
		members = append(members, other.config)
	}
	client := &http.Client{Transport: &http.Transport{}}
	m, err := launcher.PrepareEtcdJoin(launcher.Localhost(t.TempDir()), members, client)
	endUnlessPrepared(t, err)
	if err := announce(m.PeerURL); err != nil {
		t.Fatal(err)
	}
	s := newEtcd(m, client, nil)
	t.Cleanup(client.CloseIdleConnections)
	Start(t, []*Etcd{s})
	return s
}

func newEtcd(m *launcher.Etcd, client *http.Client, proxies *peerProxies) *Etcd {
	return &Etcd{Process: newProcess("etcd", m.Server), Endpoint: m.URL, config: m, http: client, proxies: proxies}
}

// EtcdEndpoints lists where servers listen.
func EtcdEndpoints(servers []*Etcd) []string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Endpoint)
	}
	return all
}

// Wipe removes the data of a killed server, so that Restart gives an empty store. A cluster of one
// member keeps its old identity.
func (s *Etcd) Wipe() error { return os.RemoveAll(s.config.DataDir) }

// PeerURL is where the server listens for the other members.
func (s *Etcd) PeerURL() string { return fmt.Sprintf("http://127.0.0.1:%d", s.config.PeerPort) }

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
