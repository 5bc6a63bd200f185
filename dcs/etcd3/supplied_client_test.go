package etcd3_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// newWithSuppliedClient returns a backend on a client with the library's defaults.
func newWithSuppliedClient(t testing.TB, endpoints ...string) dcs.Backend {
	t.Helper()
	b, err := etcd3.New(etcd3.Config{Client: newEtcdClient(t, clientv3.Config{Endpoints: endpoints})})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// newWithRetryingClient returns a backend on a client for which gRPC retries UNAVAILABLE.
func newWithRetryingClient(t testing.TB, endpoints ...string) dcs.Backend {
	t.Helper()
	const again = `{"methodConfig": [{"name": [{}], "retryPolicy": {
		"maxAttempts": 4, "initialBackoff": "0.01s", "maxBackoff": "0.01s", "backoffMultiplier": 1,
		"retryableStatusCodes": ["UNAVAILABLE"]}}]}`
	b, err := etcd3.New(etcd3.Config{Client: newEtcdClient(t, clientv3.Config{Endpoints: endpoints,
		DialOptions: []grpc.DialOption{grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(again)}})})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestClientWritesOnce: the library resends a transaction that got "deadline exceeded" before the
// caller's deadline. Lost responses and an interceptor with a timeout per attempt are enough to
// cause that. The second response would claim that another node holds the key that the first write
// took.
func TestClientWritesOnce(t *testing.T) {
	servertest.SkipIfShort(t)
	server := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	p := proxy(t, server)
	withTimeout := func(
		ctx context.Context, method string, request, reply any,
		cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		ctx, cancel := context.WithTimeout(ctx, short)
		defer cancel()
		return invoke(ctx, method, request, reply, cc, opts...)
	}
	client := newEtcdClient(t, clientv3.Config{
		Endpoints:   []string{"http://" + p.Addr()},
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(withTimeout)},
	})
	b := open(t, etcd3.Config{Client: client})
	x := session(t, b, 30*time.Second)
	if _, err := client.Get(within(t, limit), "/"); err != nil { // has a connection of its own
		t.Fatal(err)
	}
	writes := func() int {
		t.Helper()
		n, err := server.Handled(within(t, limit))
		if err != nil {
			t.Fatal(err)
		}
		return n["Txn"]
	}

	p.Set(faultproxy.DropReplies)
	_, err := client.Txn(within(t, 3*short)).Then(clientv3.OpPut("/bare", "a")).Commit()
	if n := writes(); err == nil || n < 2 {
		t.Fatalf("the library sent a transaction %d times (%v): this test shows nothing", n, err)
	}
	before := writes()
	_, err = b.Apply(within(t, 3*short), dcs.Txn{
		If: []dcs.Cond{{Key: "/leader", Absent: true}},
		Do: []dcs.Write{{Key: "/leader", Value: []byte("a"), Session: x}},
	})
	wantError(t, err, dcs.ErrUnknown, "")
	if n := writes() - before; n != 1 || errors.Is(err, dcs.ErrConflict) {
		t.Errorf("sent %d times: %v", n, err)
	}
	p.Set(faultproxy.Pass)
	direct := open(t, etcd3.Config{Endpoints: []string{server.Endpoint}})
	if e := get(t, direct, "/leader"); e == nil || e.Session != x.ID() {
		t.Errorf("the write did not go through: %+v", e)
	}
}

// TestClientConnectsAgain: gRPC waits longer and longer between its attempts to connect: eight take
// it 43 s.
func TestClientConnectsAgain(t *testing.T) {
	servertest.SkipIfShort(t)
	p := proxy(t, servertest.StartEtcd(t, servertest.EtcdOptions{})[0])
	b := open(t, etcd3.Config{Client: newEtcdClient(t, clientv3.Config{Endpoints: []string{"http://" + p.Addr()}})})
	put(t, b, "/k", "v", nil)
	p.Set(faultproxy.Cut)
	read := make(chan error, 1)
	go func() {
		_, err := b.Read(within(t, limit), "/")
		read <- err
	}()
	for before := p.Accepted(); p.Accepted() < before+8; {
		select {
		case err := <-read:
			t.Fatalf("after %d attempts to connect: %v", p.Accepted()-before, err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	p.Set(faultproxy.Pass)
	if err := <-read; err != nil {
		t.Error(err)
	}
}

// TestClientWithCertificates: an endpoint without a scheme speaks TLS if the client has
// certificates.
func TestClientWithCertificates(t *testing.T) {
	servertest.SkipIfShort(t)
	ca := authority(t, "ca")
	own := issue(t, ca, "client")
	certs := &servertest.TLS{CA: ca.File, Server: issue(t, ca, "server", "127.0.0.1"), Client: own}
	server := servertest.StartEtcd(t, servertest.EtcdOptions{TLS: certs})[0]
	certificates, err := transport.TLSInfo{TrustedCAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	for _, endpoint := range []string{server.Endpoint, strings.TrimPrefix(server.Endpoint, "https://")} {
		client := newEtcdClient(t, clientv3.Config{Endpoints: []string{endpoint}, TLS: certificates})
		b := open(t, etcd3.Config{FollowMembers: true, Client: client})
		put(t, b, "/k", "v", session(t, b, 30*time.Second))
		// AskLegacy uses HTTP, and the client's certificates are not available for that.
		_, _, err := b.AskLegacy(within(t, limit), "/service/main/")
		wantError(t, err, dcs.ErrUnavailable, "")
	}
}

// TestClientWithPassword: a supplied client authenticates for each keepalive. A client made from
// our settings authenticates once.
func TestClientWithPassword(t *testing.T) {
	servertest.SkipIfShort(t)
	server := servertest.StartEtcd(t, servertest.EtcdOptions{Tool: "etcd36", Args: []string{"--auth-token-ttl=1"}})[0]
	endpoints := []string{server.Endpoint}
	enableAuth(t, newEtcdClient(t, clientv3.Config{Endpoints: endpoints}), "tanist", "secret", "/service/")
	supplied := newEtcdClient(t, clientv3.Config{Endpoints: endpoints, Username: "tanist", Password: "secret"})
	for name, c := range map[string]struct {
		cfg  etcd3.Config
		cost int // of three keepalives
	}{
		"supplied": {etcd3.Config{Client: supplied}, 3},
		"settings": {etcd3.Config{Endpoints: endpoints, Username: "tanist", Password: "secret"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := open(t, c.cfg)
			x := session(t, b, 30*time.Second)
			put(t, b, "/service/leader", "a", x)
			before, err := server.Handled(within(t, limit))
			if err != nil {
				t.Fatal(err)
			}
			for range 3 {
				if _, err := x.KeepAlive(within(t, limit)); err != nil {
					t.Fatal(err)
				}
			}
			after, err := server.Handled(within(t, limit))
			if err != nil {
				t.Fatal(err)
			}
			if n := after["Authenticate"] - before["Authenticate"]; n != c.cost {
				t.Errorf("three keepalives cost %d authentications, want %d", n, c.cost)
			}
			awaitTokenExpiry(t)
			put(t, b, "/service/leader", "b", x)
		})
	}
}

// TestEmbeddingShowsTheExample: what the page for embedders shows is a part of an example that
// runs.
func TestEmbeddingShowsTheExample(t *testing.T) {
	page, err := os.ReadFile(filepath.FromSlash("../../docs/reference/embedding.md"))
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("example_client_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, shown, found := strings.Cut(string(page), "## Using your own etcd client\n")
	_, shown, _ = strings.Cut(shown, "```go\n")
	shown, _, closed := strings.Cut(shown, "```")
	if !found || !closed {
		t.Fatal("the page shows no client")
	}
	for line := range strings.Lines(shown) {
		if !strings.Contains(string(example), strings.TrimSpace(line)) {
			t.Errorf("the example does not have the line %q", line)
		}
	}
}
