package etcd3_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestGRPCProxy holds the backend to the contract behind etcd's own proxy, which keeps leases
// alive, and watches, on behalf of its clients (etcd3.use_proxies).
//
//evidence:contract waiting/session/lives-exactly-while-kept-alive
//evidence:contract session/confirm
//evidence:contract txn/rebind
func TestGRPCProxy(t *testing.T) {
	servertest.SkipIfShort(t)
	t.Parallel()
	proxy := grpcProxy(t, servertest.StartEtcd(t, servertest.EtcdOptions{})[0])
	dcstest.Run(t, dcstest.Harness{
		New:         func(t testing.TB) dcs.Backend { return newBackend(t, proxy) },
		MinTTL:      2 * time.Second,
		NoLeakCheck: true, // runs side by side; TestMain checks when all have ended
	})
}

// A session tells grpc-proxy from etcd, even if the end of the stream is late (safety 2.1).
func TestGRPCProxyIsRecognized(t *testing.T) {
	servertest.SkipIfShort(t)
	t.Parallel()
	s := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
	for endpoint, want := range map[string]time.Duration{s.Endpoint: time.Minute, grpcProxy(t, s): 59 * time.Second} {
		distant := servertest.Proxy(t, strings.TrimPrefix(endpoint, "http://"))
		distant.SetDelay(60 * time.Millisecond)
		x := session(t, open(t, etcd3.Config{Endpoints: []string{distant.Addr()}}), time.Minute)
		for range 2 {
			if _, err := x.KeepAlive(within(t, limit)); x.TTL() != want {
				t.Errorf("%s: the TTL is %s, want %s; error: %v", endpoint, x.TTL(), want, err)
			}
		}
	}
}

// grpcProxy starts etcd's proxy before s, and returns its endpoint. It ends with the test.
func grpcProxy(t *testing.T, s *servertest.Etcd) string {
	t.Helper()
	program, err := exec.LookPath("etcd")
	if err != nil {
		t.Fatal(err) // the server runs already
	}
	address := servertest.FreeAddress(t)
	url := "http://" + address
	p := &grpcProxyServer{servertest.Process{
		Program: "etcd's proxy",
		Args:    []string{program, "grpc-proxy", "start", "--endpoints", s.Endpoint, "--listen-addr", address},
		LogFile: filepath.Join(t.TempDir(), "proxy.log"),
	}}
	b := open(t, etcd3.Config{Endpoints: []string{url}})
	p.Serves = func(ctx context.Context) bool {
		_, err := b.Read(ctx, "/")
		return err == nil
	}
	servertest.Start(t, []*grpcProxyServer{p})
	return url
}

type grpcProxyServer struct{ servertest.Process }
