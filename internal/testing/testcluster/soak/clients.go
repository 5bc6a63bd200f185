//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// The numbers in the ledger of the applications, which keep their connections.
const (
	hostListWriter = 1
	proxyWriter    = 2
	addressWriter  = 3
)

// applications names the route of each.
func (c *cluster) applications() map[int]string {
	routes := map[int]string{hostListWriter: "the host list", proxyWriter: "HAProxy"}
	if c.Has(serviceAddress) {
		routes[addressWriter] = "the service address"
	}
	return routes
}

// moveAddress installs the packaged script. A soak runs in the root of the checkout.
func (c *cluster) moveAddress() {
	c.ClusterOptions.Capabilities = []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW}
	c.EachHost(func(m *member) error {
		script, err := os.ReadFile("examples/serviceaddress/service-address")
		if err != nil || setting(m, "scope") != soakScope {
			return err
		}
		path, err := m.WriteFile("service-address", string(script))
		m.Set("postgresql.listen", "*:5432")
		for _, event := range []string{"on_start", "on_stop", "on_role_change"} {
			m.Set("postgresql.callbacks."+event, "sh "+path+" "+testcluster.ServiceAddress+"/24 eth0")
		}
		return err
	})
}

const proxyPort = 5000

// loadProxy starts or reloads HAProxy with the file that tanistctl prints.
func (c *cluster) loadProxy(ctx context.Context) (err error) {
	m, file := c.Turn.Leader, filepath.Join(c.Dir, "haproxy.cfg")
	// Without root, HAProxy cannot change its user.
	const script = `set -o pipefail; "$0" -c "$1" haproxy | grep -Ev '^ *(user|group|chroot) ' >"$2"`
	write := c.command(m, "bash", "-c", script, c.Programs.Tanistctl(), m.ConfigFile, file)
	if err := c.awaiting("HAProxy's file", write)(ctx); err != nil {
		return err
	}
	if c.proxy != nil {
		return c.reloadProxy(ctx)
	}
	c.proxy, err = c.StartProgram("haproxy", "env", "haproxy", "-W", "-db", "-f", file)
	return err
}

// reloadProxy then renews the pooled connections, as the guide asks. The old process of HAProxy
// checks no member any more, so it would leave them hanging on a lost host.
func (c *cluster) reloadProxy(ctx context.Context) error {
	before := len(c.proxy.Log())
	if err := c.proxy.Signal(syscall.SIGUSR2); err != nil {
		return err
	}
	err := c.Await(ctx, "the reload of HAProxy", func(context.Context) error {
		if !strings.Contains(c.proxy.Log()[before:], " stopped (cumulated") {
			return errors.New("the old process still listens")
		}
		return nil
	})
	c.Ledger.RenewConnections()
	c.proxyCommitsWithin(ctx, probeInterval) // a cluster that lacks a member may take none
	return err
}

// routes are the ways in which applications find the primary.
func (c *cluster) routes() (hostList, proxy *pgx.ConnConfig, err error) {
	hostList, errList := c.ConnConfigAll("postgres")
	proxy, err = c.ConnConfigAt(c.Address, proxyPort, "postgres")
	return hostList, proxy, errors.Join(errList, err)
}

// startApplications also starts a client on each host, which would see a second primary.
func (c *cluster) startApplications(ctx context.Context) error {
	hostList, proxy, errRoutes := c.routes()
	address, errAddress := c.ConnConfigAt(testcluster.ServiceAddress, c.Primary().PGPort, "postgres")
	ledger, err := judge.NewLedger(ctx, c.Primary().Node)
	if err := errors.Join(errRoutes, errAddress, err); err != nil {
		return err
	}
	if err := ledger.Start(ctx, writers.Options{OnEachHost: true, Slower: 60}); err != nil {
		return err
	}
	// The guide asks for a timeout with a host list, and promises that HAProxy closes connections.
	ledger.AddPooled(hostListWriter, &hostList.Config, 10*time.Second)
	ledger.AddPooled(proxyWriter, &proxy.Config, time.Hour)
	if c.Has(serviceAddress) {
		ledger.AddPooled(addressWriter, &address.Config, 10*time.Second)
	}
	c.Ledger = ledger
	return nil
}

// checkCommitsSince fails unless each application has committed a row that it sent after then.
func (c *cluster) checkCommitsSince(then time.Duration) error {
	if missing := c.applicationsWithoutCommit(then); len(missing) > 0 {
		return fmt.Errorf("no commit through %s", strings.Join(slices.Sorted(maps.Values(missing)), " or "))
	}
	return nil
}

func (c *cluster) applicationsWithoutCommit(then time.Duration) map[int]string {
	missing := c.applications()
	for _, a := range slices.Backward(c.Ledger.All()) {
		if a.Got < then {
			break
		}
		if a.Sent > then {
			delete(missing, a.Writer)
		}
	}
	return missing
}

func (c *cluster) awaitApplications(ctx context.Context) error {
	now := c.Ledger.Since()
	return c.Await(ctx, "the applications", func(context.Context) error { return c.checkCommitsSince(now) })
}
