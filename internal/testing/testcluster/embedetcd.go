//go:build linux

package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// EmbedEtcd is the etcd that the agents run themselves. Member i is a child of the agent of node
// i, so an operation on a server here acts on that agent too.
type EmbedEtcd struct {
	etcdGateway
	c     *Cluster
	peers []string
}

// newEmbedEtcd finds addresses for the members, one for each node.
func (c *Cluster) newEmbedEtcd() (*EmbedEtcd, error) {
	e := &EmbedEtcd{c: c}
	var err error
	if e.etcdGateway, err = newEtcdGateway(nil, c.Dial); err != nil {
		return nil, err
	}
	for i := 1; i <= c.Options.Nodes; i++ {
		host, ports := c.hostAddress(i), []int{2379, 2380}
		if c.Layout == Loopback {
			if ports, err = freePorts(nil, host, 2); err != nil {
				return nil, err
			}
		}
		e.addresses = append(e.addresses, hostPort(host, ports[0]))
		e.peers = append(e.peers, hostPort(host, ports[1]))
	}
	return e, nil
}

// UseSecret makes the harness a client of members that have this tls.secret.
func (e *EmbedEtcd) UseSecret(secret string) error {
	ca, err := authority.New(secret, "")
	if err != nil {
		return err
	}
	pair, err := ca.Client("harness")
	if err != nil {
		return err
	}
	trusted, errTrusted := e.c.WriteFile("secret-ca.crt", string(ca.Trusted()))
	own, errOwn := e.c.WriteFile("secret-client.pem", string(pair.Joined()))
	if err := errors.Join(errTrusted, errOwn); err != nil {
		return err
	}
	closed, err := newEtcdGateway(&TLSFiles{CA: trusted, Cert: own, Key: own}, e.c.Dial)
	e.scheme, e.http = closed.scheme, closed.http
	return err
}

// Servers implements Store.
func (e *EmbedEtcd) Servers() int { return len(e.addresses) }

// Addresses implements Store.
func (e *EmbedEtcd) Addresses() []string { return e.addresses }

// Section implements Store.
func (e *EmbedEtcd) Section(n *Node, _ []string) (string, map[string]any) {
	i := n.index - 1
	members := map[string]any{}
	for at, peer := range e.peers {
		members[fmt.Sprintf("n%d", at+1)] = peer
	}
	section := map[string]any{
		"name":            fmt.Sprintf("n%d", i+1),
		"data_dir":        e.dataDir(n),
		"client_listen":   e.addresses[i],
		"hosts":           e.addresses,
		"peer_listen":     e.peers[i],
		"initial_cluster": members,
	}
	if ms := e.c.Election.Milliseconds(); ms > 0 {
		section["election_timeout"], section["heartbeat_interval"] = ms, ms/10
	}
	return "embedetcd", section
}

func (e *EmbedEtcd) dataDir(n *Node) string { return filepath.Join(n.Dir, "etcd") }

// Start implements Store. It starts only agents that have run before, and leaves the first start of
// each to the user of the cluster.
func (e *EmbedEtcd) Start(ctx context.Context) error {
	fresh := true
	for _, n := range e.c.Nodes {
		if n.agent.Load() == nil {
			continue
		}
		fresh = false
		if !n.Running() {
			if err := n.Start(); err != nil {
				return err
			}
		}
	}
	if fresh {
		return nil
	}
	return poll(ctx, 50*time.Millisecond, "the embedded etcd", func() (bool, string) {
		_, err := e.Get(ctx, "health")
		return err == nil, fmt.Sprint(err)
	})
}

func (e *EmbedEtcd) selected(which []int) []*Node {
	if len(which) == 0 {
		return e.c.Nodes
	}
	var some []*Node
	for _, i := range which {
		some = append(some, e.c.Nodes[i])
	}
	return some
}

// Kill implements Store. It kills the agents, and not their PostgreSQL servers.
func (e *EmbedEtcd) Kill(ctx context.Context, which ...int) error {
	for _, n := range e.selected(which) {
		if err := n.KillAgent(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Freeze implements Store.
func (e *EmbedEtcd) Freeze(which ...int) error {
	var errs []error
	for _, n := range e.selected(which) {
		errs = append(errs, n.FreezeAgent())
		_, err := procs.Freeze(n.matchEtcd())
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Thaw implements Store.
func (e *EmbedEtcd) Thaw(which ...int) error {
	var errs []error
	for _, n := range e.selected(which) {
		procs.Signal(procs.Find(n.matchEtcd()), n.matchEtcd(), syscall.SIGCONT)
		errs = append(errs, n.ThawAgent())
	}
	return errors.Join(errs...)
}

// SignalEtcd signals the node's embedded etcd, and not its agent.
func (n *Node) SignalEtcd(sig syscall.Signal) error {
	if procs.Signal(procs.Find(n.matchEtcd()), n.matchEtcd(), sig) == 0 {
		return fmt.Errorf("%s runs no etcd", n.Name)
	}
	return nil
}

// matchEtcd matches the agent's child process that runs etcd. Releases before 0.5.0 have none.
func (n *Node) matchEtcd() procs.Match {
	ours := procs.WithEnv(n.envMarker())
	return func(pid int) bool {
		title, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return err == nil && string(title) == "tanist: etcd\x00" && ours(pid)
	}
}

// Wipe implements Store.
func (e *EmbedEtcd) Wipe(which ...int) error {
	for _, n := range e.selected(which) {
		if n.Running() {
			return fmt.Errorf("wipe the etcd member of %s: its agent runs", n.Name)
		}
		if err := os.RemoveAll(e.dataDir(n)); err != nil {
			return err
		}
	}
	return nil
}
