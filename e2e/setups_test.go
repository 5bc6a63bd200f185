//go:build linux

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestSetupOnPremises runs a user's file in its own layout: the parent of the data directory
// belongs to root, and the archive is named by a relative path. The file puts the sockets into the
// data directory, where pg_rewind fails at them: a former leader is then cloned, and rewound only
// with sockets elsewhere.
func TestSetupOnPremises(t *testing.T) {
	tier.NeedAll(t)
	privilege.NeedRoot(t)
	t.Run("as written", func(t *testing.T) { runOnPremises(t, false) })
	t.Run("sockets elsewhere", func(t *testing.T) { runOnPremises(t, true) })
}

func runOnPremises(t *testing.T, moveSockets bool) {
	s := sample{file: "on-premises-node1.yml", names: []string{"node1", "node2", "node3"}, password: "postgres_secret"}
	s.replace = func(c *testcluster.Cluster, n *testcluster.Node, i int) ([]replacement, error) {
		if err := os.Mkdir(filepath.Join(n.Dir, "data"), 0o755); err != nil {
			return nil, err
		}
		data, errData := n.MakeDir("data/patroni", 0o700)
		_, errArchive := n.MakeDir("data/wal_archive", 0o700)
		n.DataDir = data
		list, err := onPremises(c, n, i)
		if moveSockets {
			list = append(list, replacement{"path", "directories: '.'", "directories: " + n.SocketDir})
		}
		return list, errors.Join(errData, errArchive, err)
	}
	c := s.start(t)
	old := c.awaitHealthy()
	leader, rewound := c.loseAndRejoinLeader(old, func() {
		// As after checkpoints on a busy server, pg_rewind has to fetch a file from the archive.
		segment := c.archiveSegment(old)
		c.query(old, "checkpoint")
		c.mustDo(old.KillHost)
		c.must(os.Remove(filepath.Join(old.DataDir, "pg_wal", segment)))
	})
	if !rewound && (moveSockets || !strings.Contains(old.Log(), "set unix_socket_directories")) {
		t.Error("the former leader was not rewound, and not because of a socket")
	}
	c.archiveSegment(leader)

	stale, err := old.WriteFile("data/patroni/old-copy", "")
	c.must(err)
	c.ctl("reinit", "postgres", old.Name, "--force", "--wait")
	c.checkReplication(c.awaitHealthy(), "after_reinit")
	if _, err := os.Stat(stale); err == nil {
		t.Error("reinit has left the old copy")
	}
	s.switchover(c, leader)
	c.checkReplication(c.awaitHealthy(), "after_a_switchover")
}

// archiveSegment ends the current WAL segment, and waits until it is in the node's archive.
func (c *cluster) archiveSegment(n *testcluster.Node) (name string) {
	c.t.Helper()
	c.query(n, "select pg_logical_emit_message(true, 'test', 'something to archive')")
	name = c.query(n, "select pg_walfile_name(pg_switch_wal())")
	c.awaitArchived(n, name)
	_, err := os.Stat(filepath.Join(n.DataDir, "..", "wal_archive", name))
	c.must(err)
	return name
}

// loseAndRejoinLeader lets old commit a row that no standby gets, and calls lose to kill its host.
// It checks that old rejoins without that row, and returns the new leader.
func (c *cluster) loseAndRejoinLeader(old *testcluster.Node, lose func()) (leader *testcluster.Node, rewound bool) {
	c.t.Helper()
	c.query(old, "checkpoint")
	c.checkReplication(old, "before_the_loss")
	if n, err := old.FreezeBackends("walsender"); n != 2 || err != nil {
		c.t.Fatalf("%d WAL senders are frozen, want 2: %v", n, err)
	}
	c.query(old, "create table diverged as select 1")
	c.must(old.FreezeAgent()) // it must not publish a position that no standby is near
	lose()
	leader = c.awaitNewLeader(old)
	c.checkReplicationWithout(leader, old)
	c.must(old.Start())
	c.checkReplication(c.awaitHealthy(), "after_the_return")
	if c.query(old, "select to_regclass('diverged') is null") != "true" {
		c.t.Error("the former leader has kept rows of its own")
	}
	log := old.Log()
	_, since, tried := strings.Cut(log, "rule=follow.rewind")
	return leader, tried && !strings.Contains(since, "rule=empty.clone")
}

// TestSetupOfTheFirstCluster runs the guide's hand-written file, with other addresses and paths,
// through the loss and return of its leader.
//
//tier:core
func TestSetupOfTheFirstCluster(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../docs/reference/members.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(guide)
	if block == nil {
		t.Fatal("the guide shows no file")
	}
	binDir := pgtest.BinDir(t)
	o := testcluster.Options{Kind: testcluster.EmbedEtcdStore, Scope: "batman", Password: "secret", PGBin: binDir}
	o.Env = []string{"PATH=" + binDir + ":" + os.Getenv("PATH")}
	o.ConfigText = func(c *testcluster.Cluster, n *testcluster.Node) (string, error) {
		_, etcd := c.Store.Section(n, nil)
		peers := etcd["initial_cluster"].(map[string]any)
		return strings.NewReplacer(
			"name: node1", "name: "+n.Name,
			"peer_listen: 10.0.0.1:2380", "peer_listen: "+peers[n.Name].(string)+
				"\n  client_listen: "+etcd["client_listen"].(string),
			"node1: 10.0.0.1:2380", "n1: "+peers["n1"].(string),
			"node2: 10.0.0.2:2380", "n2: "+peers["n2"].(string),
			"node3: 10.0.0.3:2380", "n3: "+peers["n3"].(string),
			"10.0.0.1:8008", n.RESTAddress(), "10.0.0.1:5432", n.PGAddress(), "10.0.0.0/24", "127.0.0.0/8",
			"/var/lib/postgresql/etcd", filepath.Join(n.Dir, "etcd"),
			"/var/lib/postgresql/batman", n.DataDir+"\n  parameters: {unix_socket_directories: "+n.SocketDir+"}",
		).Replace(string(block[1])), nil
	}
	c := startCluster(t, o)
	old := c.awaitHealthy()
	if _, rewound := c.loseAndRejoinLeader(old, func() { c.mustDo(old.KillHost) }); !rewound {
		t.Error("the former leader was not rewound")
	}
}
