//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestServiceAddress lets the script of examples/serviceaddress move an address to the leader,
// while the former leader is slow to release it: first because its script hangs, then because its
// agent does. Clients know only this address. They must still find the new leader, and never write
// to a server after they have written to its successor.
func TestServiceAddress(t *testing.T) {
	t.Parallel()
	c := newCluster(t, testcluster.Options{
		Layout:       testcluster.Namespaces,
		Nodes:        2,
		Dynamic:      shortTimeouts(),
		Config:       withServiceAddress,
		Capabilities: []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW},
	})
	for program, packaged := range map[string]string{
		"arping": "iputils-arping", "curl": "curl", "pg_isready": "postgresql-client",
	} {
		if _, err := exec.LookPath(program); err != nil {
			pgtest.Missing(t, program+" (hint: install "+packaged+")")
		}
	}
	c.must(c.StartAll())
	first := c.awaitHealthy()
	second := c.standby(first)
	clients := c.startClients()
	clients.awaitWriteTo(first)
	const capabilities = `select substring(pg_read_file('/proc/self/status') from 'CapPrm:\s*(\w+)')`
	if got := c.query(first, capabilities); got != "0000000000000000" {
		t.Errorf("a backend has the capabilities %s", got)
	}

	c.must(first.RemoveAddress(testcluster.ServiceAddress)) // as systemd-networkd does
	c.awaitServiceAddress(first, true)

	slow, err := first.WriteFile("slow", "")
	c.must(err)
	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, first, second) })
	clients.awaitWriteTo(second)
	c.awaitHealthy()
	c.awaitServiceAddress(first, true)
	c.must(os.Remove(slow))
	c.awaitServiceAddress(first, false)

	c.must(second.FreezeAgent())
	clients.awaitWriteTo(first)
	c.awaitServiceAddress(second, true)
	c.must(second.ThawAgent())
	c.awaitServiceAddress(second, false)
	c.awaitHealthy()
	if got, want := clients.finish(), []string{first.Name, second.Name, first.Name}; !slices.Equal(got, want) {
		t.Errorf("clients wrote to %v, in this order; want %v", got, want)
	}
}

// Without its capabilities the script fails, on a standby too, and tanistctl shows that.
func TestServiceAddressWithoutCapabilities(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Layout: testcluster.Namespaces, Nodes: 2, Config: withServiceAddress})
	eventually(t, "list shows the failed callbacks", func() (bool, string) {
		out := c.ctl("list")
		return strings.Contains(out, "failed for the role primary") &&
			strings.Contains(out, "failed for the role replica"), out
	})
}

// withServiceAddress configures the callbacks as the script says. While the host has a file named
// slow, it keeps the address.
func withServiceAddress(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	script, err := os.ReadFile("../examples/serviceaddress/service-address")
	if err != nil {
		return nil, err
	}
	path, err := n.WriteFile("service-address", string(script))
	if err != nil {
		return nil, err
	}
	const wait = `test "$4" = primary -a "$3" != on_stop || while test -e %s; do sleep 0.1; done`
	slow := fmt.Sprintf(`sh -c '`+wait+`; exec sh %s "$@"' sh %s/24 eth0`,
		filepath.Join(n.Dir, "slow"), path, testcluster.ServiceAddress)
	cfg, err := testcluster.BaseConfig(c, n)
	testcluster.Set(cfg, "postgresql.listen", "*:5432")
	testcluster.Set(cfg, "postgresql.callbacks",
		map[string]any{"on_start": slow, "on_stop": slow, "on_role_change": slow})
	return cfg, err
}

// awaitServiceAddress waits until a host has the service address, or has it no more.
func (c *cluster) awaitServiceAddress(n *testcluster.Node, want bool) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%s has the address: %v", n.Name, want), func() (bool, string) {
		has, err := n.HasAddress(testcluster.ServiceAddress)
		return err == nil && has == want, errText(err)
	})
}

// clients write through the service address, each row over a connection of its own.
type clients struct {
	c    *cluster
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu      sync.Mutex
	servers []string // those that acknowledged rows, in order, without consecutive repeats
	last    error
}

func (c *cluster) startClients() *clients {
	c.t.Helper()
	c.query(c.awaitHealthy(), "create table written ()")
	cfg, err := c.ConnConfigAt(testcluster.ServiceAddress, 5432, "postgres")
	c.must(err)
	ctx, cancel := context.WithCancel(c.t.Context())
	w := &clients{c: c, stop: cancel}
	w.wg.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				w.write(ctx, &cfg.Config)
			}
		}
	})
	c.t.Cleanup(func() { w.finish() })
	return w
}

// write inserts a row, and records which server took it.
func (w *clients) write(ctx context.Context, cfg *pgconn.Config) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	var rows []*pgconn.Result
	if err == nil {
		defer conn.Close(context.WithoutCancel(ctx))
		const insert = "insert into written default values returning current_setting('data_directory')"
		rows, err = conn.Exec(ctx, insert).ReadAll()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last = err; err != nil {
		return
	}
	dir := string(rows[0].Rows[0][0])
	at := slices.IndexFunc(w.c.Nodes, func(n *testcluster.Node) bool { return strings.HasPrefix(dir, n.Dir+"/") })
	if name := w.c.Nodes[at].Name; len(w.servers) == 0 || w.servers[len(w.servers)-1] != name {
		w.servers = append(w.servers, name)
	}
}

// awaitWriteTo waits until a server has taken a row.
func (w *clients) awaitWriteTo(n *testcluster.Node) {
	w.c.t.Helper()
	eventually(w.c.t, "clients write to "+n.Name, func() (bool, string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.servers) > 0 && w.servers[len(w.servers)-1] == n.Name, fmt.Sprint(w.servers, w.last)
	})
}

// finish ends the clients, and returns the servers that have taken rows.
func (w *clients) finish() []string {
	w.stop()
	w.wg.Wait()
	return w.servers
}
