//go:build linux

package e2e

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// rewindFreezer relays the connections to the members' servers. The first pg_rewind that asks for
// data gets no answer, and its connection stays open, as that to a server whose disk hangs.
type rewindFreezer struct {
	t      *testing.T
	once   sync.Once
	frozen chan struct{}
}

func (f *rewindFreezer) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	listener, err := new(net.ListenConfig).Listen(f.t.Context(), "tcp", net.JoinHostPort(n.Host, "0"))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(f.t.Context(), func() { _ = listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go f.relay(client, n.PGAddress())
		}
	}()
	cfg, err := testcluster.BaseConfig(c, n)
	testcluster.Set(cfg, "postgresql.connect_address", listener.Addr().String())
	return cfg, err
}

func (f *rewindFreezer) relay(client net.Conn, address string) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(f.t.Context(), "tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	var isFrozen atomic.Bool
	go func() {
		_, _ = io.Copy(client, server) // an error ends the connection too
		if !isFrozen.Load() {
			_ = client.Close()
		}
	}()
	// pg_rewind prepares this statement when it connects, and executes it after its first changes.
	statement, mentions, buffer := []byte("fetch_chunks_stmt"), 0, make([]byte, 1<<16)
	for n, err := client.Read(buffer); err == nil; n, err = client.Read(buffer) {
		if mentions += bytes.Count(buffer[:n], statement); mentions > 1 {
			f.once.Do(func() {
				isFrozen.Store(true)
				_ = server.Close() // or its last error message would reach pg_rewind
				close(f.frozen)
			})
		}
		_, _ = server.Write(buffer[:n]) // the goroutine above sees the end of the connection
	}
}

func TestRewindDoesNotOutliveItsSource(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	freezer, dynamic := rewindFreezer{t: t, frozen: make(chan struct{})}, patientTimeouts()
	dynamic["postgresql"] = map[string]any{"use_pg_rewind": true, "parameters": map[string]any{"wal_log_hints": "on"}}
	c := startCluster(t, testcluster.Options{Nodes: 3, Dynamic: dynamic, Config: freezer.config})
	source := c.awaitHealthy()
	diverged, next := source.Others()[0], source.Others()[1]
	c.writeAndAwait(source, "before", diverged)
	c.mustDo(diverged.Stop)
	c.must(diverged.StartServer())
	c.awaitQuery(diverged, "true", "select pg_promote()")
	c.writeAndAwait(diverged, "stray")
	c.mustDo(diverged.KillHost)
	c.writeAndAwait(source, "later", next)
	c.must(diverged.Start())
	ctx, cancel := c.ctx()
	defer cancel()
	select {
	case <-freezer.frozen:
	case <-ctx.Done():
		t.Fatal("pg_rewind has not asked for data")
	}

	// A vote in an election is a WAL position.
	_, status, err := diverged.REST(ctx, http.MethodGet, "/patroni", nil)
	c.must(err)
	if !strings.Contains(status, `"state"`) || strings.Contains(status, "location") {
		t.Errorf("a member that is being rewound must answer without a WAL position: %s", status)
	}

	c.ctl("switchover", "--candidate", next.Name, "--force")
	c.mustDo(func(ctx context.Context) error { return diverged.WaitLog(ctx, "cancelling the rewind") })
	c.awaitQuery(diverged, "before later", tableNamesQuery)
	if log := diverged.Log(); !strings.Contains(log, "was interrupted while it changed files") {
		t.Error("the log does not say why the member had to be cloned")
	}
	c.awaitHealthy()
}
