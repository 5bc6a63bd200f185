//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const (
	externalEtcd = "etcd"
	consul       = "consul"
	zooKeeper    = "zookeeper"

	storeServers = 3
)

// externalStore is a DCS that is set up as docs/store.md recommends. Its servers, and the members'
// Consul agents, run beside HAProxy, so a fault of a host does not hit them.
type externalStore struct {
	entry
	scheme    string        // of the URL that --store takes
	ttl       time.Duration // of a generated file
	configure func(*testcluster.Options)
}

func externalStores() []externalStore {
	return []externalStore{
		{entry{externalEtcd, "an external etcd 3.5 with TLS and passwords"}, "etcd3", generatedTTL, configureEtcd},
		{entry{consul, "Consul, with an agent for each member"}, "consul", 30 * time.Second,
			func(o *testcluster.Options) { o.ConsulAgents = true }},
		{entry{zooKeeper, "ZooKeeper, with a tick of 2 s"}, "zookeeper", 30 * time.Second,
			func(o *testcluster.Options) { o.Tick = 2 * time.Second }},
	}
}

func (s *externalStore) choose(o *testcluster.Options) {
	o.Kind, o.Servers = testcluster.Kind(s.name), storeServers
	s.configure(o)
}

func configureEtcd(o *testcluster.Options) {
	o.EtcdTool = "etcd35"
	// Clients still need a certificate, but its name does not replace the password.
	o.EtcdArgs = []string{
		"--client-cert-auth=false", "--auto-compaction-mode=periodic", "--auto-compaction-retention=1h",
	}
	o.EtcdTLS = func(a *testcluster.Authority, address string) (*testcluster.TLSFiles, error) {
		return a.Issue("etcd", address)
	}
}

func storeSurroundings() []surrounding {
	all := []surrounding{{entry{embeddedEtcd, "the store of init and join"}, storeChoice, nil}}
	for _, s := range externalStores() {
		all = append(all, surrounding{s.entry, storeChoice, func(c *cluster) { c.useStore(&s) }})
	}
	return all
}

// drawStore gives half of the clusters the embedded etcd, which several operations need.
func drawStore(random *rand.Rand) string {
	return pick(random, []string{embeddedEtcd, pick(random, externalStores()).name})
}

func (c *cluster) useStore(s *externalStore) {
	c.store, c.ttl = s, max(c.ttl, s.ttl)
	c.Set("ttl", c.ttl.Seconds())
	c.Set("failsafe_mode", true) // only the files for etcd have it, and the guide asks for it
	if s.name != zooKeeper {     // each request of the harness to ZooKeeper costs a session
		c.onBuilt = append(c.onBuilt, c.ageStore)
	}
	if s.name == externalEtcd {
		c.onBuilt = append(c.onBuilt, c.requirePasswords, c.handOutCredentials)
	}
	c.EachHost(func(m *member) error {
		if m.Config[s.scheme] == nil { // a staging copy or a standby cluster, which comes from init
			return nil
		}
		// A derived file has those of the host that it was derived from.
		m.Set("postgresql.data_dir", m.DataDir)
		if s.name == consul {
			m.Set("consul.host", c.StoreHosts(m.Node)[0])
		}
		return nil
	})
}

// ageStore gives the store the long log of one that has been in use. A restarted Consul needs time
// to replay it, and a wiped etcd does not soon reach the position that an older token names.
func (c *cluster) ageStore(ctx context.Context) error {
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	var writes errgroup.Group
	writes.SetLimit(2)
	for i := range 1000 {
		write := func(ctx context.Context) error { return c.Store.Put(ctx, "/other", strconv.Itoa(i)) }
		writes.Go(func() error { return testcluster.Await(ctx, "a write to the store", write) })
	}
	return writes.Wait()
}

// etcdUser has the permissions that the reference names, also in the namespaces of moveKeys.
var etcdUser = testcluster.EtcdUser{Name: "tanist", Password: "etcd-secret", Prefixes: []string{"/service/", "/moved"}}

func (c *cluster) requirePasswords(ctx context.Context) error {
	return c.Await(ctx, "etcd to require passwords", func(ctx context.Context) error {
		return c.Etcd.EnableAuth(ctx, "root-secret", etcdUser)
	})
}

func (c *cluster) handOutCredentials(context.Context) error {
	files, err := c.Authority.Issue("etcd-client")
	c.EachHost(func(m *member) error {
		if m.Config["etcd3"] == nil {
			return nil
		}
		for key, value := range map[string]string{
			"protocol": "https", "cacert": files.CA, "cert": files.Cert, "key": files.Key,
			"username": etcdUser.Name, "password": etcdUser.Password,
		} {
			m.Set("etcd3."+key, value)
		}
		return nil
	})
	return err
}

// generateCommand takes the place of init, which knows only the embedded etcd.
func (c *cluster) generateCommand(m *member) []string {
	return append([]string{
		"env", "PATRONI_POSTGRESQL_BIN_DIR=" + c.binDir(c.Postgres), c.Programs.Tanist(),
		"--generate-sample-config", m.ConfigFile, "--scope", c.Scope, "--name", m.Name, "--address", m.Host,
		"--data-dir", m.DataDir, "--store", c.store.scheme + "://" + strings.Join(c.StoreHosts(m.Node), ","),
	}, c.siteFlags(m)...)
}

// deriveFile takes the place of join.
func (c *cluster) deriveFile(m *member) step {
	return func(ctx context.Context) error {
		return c.command(m, append([]string{
			c.Programs.Tanist(), "--generate-config", m.ConfigFile, "--from", c.Others(m)[0].ConfigFile,
			"--name", m.Name, "--address", m.Host,
		}, c.siteFlags(m)...)...)(ctx)
	}
}

// AwaitEtcdMembers replaces the method of the set-up. With an external store, it waits until each
// running agent is registered in the store that its own file names.
func (c *cluster) AwaitEtcdMembers(ctx context.Context) error {
	if c.store == nil {
		return c.Setup.AwaitEtcdMembers(ctx)
	}
	return c.awaiting("each agent to be in the DCS", func(ctx context.Context) (err error) {
		for _, m := range running(c.Members) {
			if out, errList := m.RunCtl(ctx, "list"); !strings.Contains(out, "| "+m.Name+" ") {
				err = errors.Join(err, errList, fmt.Errorf("list does not show %s:\n%s", m.Name, out))
			}
		}
		return err
	})(ctx)
}

func etcdDatabase(m *member) string { return m.DataDir + ".etcd/member/snap/db" }

func needsEmbeddedEtcd(what string) action {
	return func(c *cluster, _ context.Context) error {
		if c.store != nil {
			return fmt.Errorf("%s needs the embedded etcd", what)
		}
		return nil
	}
}

// needsAll gives the first reason against an operation.
func needsAll(needs ...action) action {
	return func(c *cluster, ctx context.Context) (err error) {
		for _, need := range needs {
			if err == nil {
				err = need(c, ctx)
			}
		}
		return err
	}
}
