//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestWitness: two PostgreSQL machines and a witness survive the loss of either machine; the
// witness can be lost, too, also with its disk.
//
//evidence:partition
func TestWitness(t *testing.T) {
	t.Parallel()
	dynamic := shortTimeouts()
	dynamic["ttl"] = storeTTL.Seconds()
	w := startWithWitness(t, dynamic)
	c := w.c
	leader := c.awaitHealthy()
	checkNoWarnings(c)

	pid, _ := leader.Postmaster()
	w.becomeEtcdLeader() // so that its loss is the loss of etcd's leader, too
	w.kill()             // and its disk is lost
	c.must(os.RemoveAll(w.dataDir()))
	w.start()
	eventually(t, "the witness has a vote again", w.allMembersVote)
	if now, up := leader.Postmaster(); !up || now != pid {
		t.Fatalf("the primary was restarted when the witness was replaced: %d, %v", now, up)
	}

	c.mustDo(leader.KillHost)
	next := c.awaitNewLeader(leader)
	c.query(next, "create table written_with_one_machine()")
	c.must(leader.Start())
	if now := c.awaitHealthy(); now != next {
		t.Fatalf("%s leads, not %s", now.Name, next.Name)
	}
	c.checkReplication(next, "after_the_loss")
}

// witness is a third machine without PostgreSQL.
type witness struct {
	t             *testing.T
	c             *cluster
	address, peer string
	file, pid     string
	exited        <-chan struct{}
}

// startWithWitness starts two nodes and a witness.
func startWithWitness(t *testing.T, dynamic map[string]any) *witness {
	w := &witness{t: t, address: servertest.FreeAddress(t), peer: servertest.FreeAddress(t)}
	w.c = newCluster(t, testcluster.Options{
		Kind: testcluster.EmbedEtcdStore, Nodes: 2, Dynamic: dynamic, Config: w.config,
	})
	w.start()
	w.c.must(w.c.StartAll())
	return w
}

// config is a node's configuration, with the witness among the members.
func (w *witness) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	etcd := cfg["embedetcd"].(map[string]any)
	etcd["initial_cluster"].(map[string]any)["witness"] = w.peer
	etcd["hosts"] = append([]string{w.address}, etcd["hosts"].([]string)...)
	return cfg, nil
}

func (w *witness) dataDir() string { return filepath.Join(w.c.Dir, "witness-etcd") }

// start starts the witness with the first node's list of members.
func (w *witness) start() {
	w.t.Helper()
	cfg, err := w.config(w.c.Cluster, w.c.Nodes[0])
	w.c.must(err)
	etcd := cfg["embedetcd"].(map[string]any)
	var members []string
	for name, peer := range etcd["initial_cluster"].(map[string]any) {
		members = append(members, fmt.Sprintf("%s: %s", name, peer))
	}
	const format = `scope: %s
name: witness
embedetcd:
  data_dir: %s
  client_listen: %s
  peer_listen: %s
  hosts: [%s]
  initial_cluster: {%s}
`
	hosts := strings.Join(etcd["hosts"].([]string), ", ")
	text := fmt.Sprintf(format, w.c.Scope, w.dataDir(), w.address, w.peer, hosts, strings.Join(members, ", "))
	w.file, err = w.c.WriteFile("witness.yml", text)
	w.c.must(err)
	w.pid = filepath.Join(w.c.Dir, "witness.pid")
	command := "echo $$ > " + w.pid + "; exec " + w.c.Programs.Tanist() + " witness " + w.file
	_, w.exited, err = w.c.Spawn("witness", "sh", "-c", command)
	w.c.must(err)
	eventually(w.t, "the witness runs", func() (bool, string) {
		raw, err := os.ReadFile(w.pid)
		return len(raw) > 0, fmt.Sprint(err)
	})
}

// becomeEtcdLeader makes it the leader of etcd.
func (w *witness) becomeEtcdLeader() {
	w.t.Helper()
	store := w.c.Store.(*testcluster.EmbedEtcd)
	eventually(w.t, "the witness leads etcd", func() (bool, string) {
		ctx, cancel := w.c.ctx()
		defer cancel()
		err := store.MoveLeader(ctx, w.address)
		return err == nil, fmt.Sprint(err)
	})
}

// allMembersVote reports whether all three members take part and have a vote.
func (w *witness) allMembersVote() (bool, string) {
	ctx, cancel := w.c.ctx()
	defer cancel()
	out, code, err := w.c.Ctl(ctx, "etcd", "members") // fails while etcd has no leader
	if err != nil || code != 0 {
		return false, fmt.Sprintf("%s (exit %d, %v)", out, code, err)
	}
	allHealthy := strings.Count(out, "healthy") == 3 && strings.Contains(out, "witness")
	return allHealthy && !strings.Contains(out, "learner"), out
}

// kill ends it with SIGKILL.
func (w *witness) kill() {
	w.t.Helper()
	raw, err := os.ReadFile(w.pid)
	w.c.must(err)
	w.c.mustDo(func(ctx context.Context) error {
		return exec.CommandContext(ctx, "kill", "-KILL", strings.TrimSpace(string(raw))).Run()
	})
	<-w.exited
	w.c.must(os.Remove(w.pid))
}
