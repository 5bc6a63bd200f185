//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

const (
	firstSecret  = "MRZXK4TFMFWGY6LSMFXGI33NGE"
	secondSecret = "ONSWG33OMRZGC3TEN5WXGZLDOI"
)

// TestCloseAndRotate follows docs/security.md under a client that writes in synchronous mode: an
// open cluster gets a secret, and then another.
//
//evidence:wrong-setting may-skip
func TestCloseAndRotate(t *testing.T) {
	tier.NeedAll(t)
	settings := reexecSettings()
	settings["synchronous_mode"] = true
	c := startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore, Dynamic: settings})
	leader := c.awaitHealthy()
	c.awaitSynchronousStandby(leader)
	const servers = "select pg_postmaster_start_time() || left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	before, writer := c.query(leader, servers), c.startLedger(leader)
	c.awaitDoctor("store-open", true)

	c.setTLS(map[string]any{"secret": firstSecret})
	c.checkRefused(leader, "/reexec", nil, http.StatusServiceUnavailable, "tls.allow_plain")
	c.applyTLS(map[string]any{"secret": firstSecret, "allow_plain": true})
	c.awaitDoctor("store-open", false)
	c.awaitDoctor("plain-allowed", true)
	c.applyTLS(map[string]any{"secret": firstSecret})
	c.checkClosed(leader)
	old := c.clientFiles("old")
	c.checkStoreAdmits("https", old, true)

	c.applyTLS(map[string]any{"secret": secondSecret, "previous_secret": firstSecret})
	c.awaitDoctor("old-secret-trusted", true)
	renewed := c.clientFiles("renewed")
	c.checkStoreAdmits("https", old, true)
	c.applyTLS(map[string]any{"secret": secondSecret})
	c.checkClosed(leader)
	c.awaitDoctor("secret", false)
	c.checkStoreAdmits("https", renewed, true)
	old.CAFile = renewed.CAFile
	c.checkStoreAdmits("https", old, false)

	writer.awaitProgress()
	if lost := writer.lost(leader); len(lost) > 0 || len(writer.Fails) > 0 {
		t.Errorf("lost rows: %v; failed commits: %v", lost, writer.Fails)
	}
	if after := c.query(leader, servers); after != before {
		t.Errorf("the primary's start and timeline were %s, and are %s", before, after)
	}
	t.Logf("%d commits, with at most %v between two", len(writer.Acks), writer.longestGap())
	c.ctl("switchover", "--force") // each server has loaded the last certificate
	c.awaitHealthCheck(leader, "/replica", http.StatusOK)
	c.checkClosed(c.awaitNewLeader(leader))
}

// setTLS gives the files of all members that section.
func (c *cluster) setTLS(section map[string]any) {
	for _, n := range c.Nodes {
		c.rewriteConfig(n, testcluster.BaseConfig, "tls", section)
	}
}

func (c *cluster) applyTLS(section map[string]any) {
	c.t.Helper()
	c.setTLS(section)
	c.reexec(len(c.Nodes))
}

func (c *cluster) awaitDoctor(kind string, want bool) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("doctor finds %s: %t", kind, want), func() (bool, string) {
		out, code, err := c.Ctl(c.t.Context(), "doctor")
		return err == nil && code < 2 && strings.Contains(out, kind) == want, out
	})
}

// clientFiles issues a client certificate with the first member's file.
func (c *cluster) clientFiles(name string) *members.TLS {
	dir := filepath.Join(c.Nodes[0].Dir, name)
	c.ctl("certificate", dir, "--client", name)
	own := filepath.Join(dir, name)
	return &members.TLS{CAFile: dir + "/ca.crt", CertFile: own + ".crt", KeyFile: own + ".key"}
}

// checkStoreAdmits asks each member of the embedded etcd.
func (c *cluster) checkStoreAdmits(scheme string, files *members.TLS, want bool) {
	c.t.Helper()
	for _, address := range c.Store.Addresses() {
		store, err := members.Open([]string{scheme + "://" + address}, files)
		c.must(err)
		if _, err := store.List(c.t.Context()); (err == nil) != want {
			c.t.Errorf("%s://%s with %+v: %v", scheme, address, files, err)
		}
		store.Close()
	}
}

// checkClosed checks what a client without the file can do, and that replication uses TLS.
func (c *cluster) checkClosed(leader *testcluster.Node) {
	c.t.Helper()
	c.checkStoreAdmits("http", nil, false)
	c.checkStoreAdmits("https", &members.TLS{CAFile: leader.DataDir + ".tls/ca.crt"}, false)
	c.checkRefused(leader, "/reload", nil, http.StatusForbidden, "needs https")
	for _, path := range []string{"/primary", "/metrics"} {
		if code := leader.HealthStatus(c.t.Context(), path); code != http.StatusOK {
			c.t.Errorf("GET %s over plain HTTP: %d", path, code)
		}
	}
	eventually(c.t, "the standbys stream with TLS", func() (bool, string) {
		n := c.query(leader, "select count(*) from pg_stat_replication join pg_stat_ssl using (pid) where ssl")
		return n == "2", n
	})
	for _, n := range c.Nodes {
		info := c.query(n, "show primary_conninfo")
		if n != leader && !strings.Contains(info, "verify-ca") {
			c.t.Errorf("%s does not verify its primary: %s", n.Name, info)
		}
	}
}

// TestReadmeClusterIsClosed runs the README's commands on three hosts. The fourth has no file, and
// then one with another secret.
//
//evidence:wrong-setting may-skip
func TestReadmeClusterIsClosed(t *testing.T) {
	p := newMembersPage(t, testcluster.EmbedEtcdStore, 4)
	text, err := os.ReadFile("../README.md")
	p.must(err)
	p.text = string(text)
	p.env = append(p.env, "PATRONI_POSTGRESQL_DATA_DIR="+p.home+"/data")
	first, stranger := p.Nodes[0], p.Nodes[3]
	blocks := p.blocks("Three nodes")
	p.playBlocks(blocks[:2]...)
	p.awaitEtcdMembers(3)
	for _, line := range blocks[2][1:] {
		p.shell(first, line)
	}
	eventually(t, "two standbys stream", func() (bool, string) {
		out, _ := p.try(first, "tanistctl list")
		return strings.Count(out, "streaming") == 2, out
	})
	if out, _ := p.try(first, "tanistctl doctor"); strings.Contains(out, "-open") || strings.Contains(out, "-fails") {
		t.Errorf("doctor:\n%s", out)
	}
	p.shell(first, "tanistctl certificate "+first.Dir+"/client && "+
		"PGPASSWORD=$(awk '/superuser:/ {s=1} s && /password:/ {print $2; exit}' /etc/patroni/patroni.yml) "+
		"psql -c 'select 1' 'host=10.0.0.2 user=postgres sslmode=verify-ca sslrootcert="+first.Dir+"/client/ca.crt'")

	if out, ok := p.try(stranger, "env -u PATRONICTL_CONFIG_FILE tanistctl -d etcd3://10.0.0.1:2379 list batman"); ok {
		t.Errorf("a host without the file reads the store:\n%s", out)
	}
	p.checkRefused(first, "/reload", nil, http.StatusForbidden, "needs https")

	p.shell(first, "tanist --generate-config --from /etc/patroni/patroni.yml --name node4 --address 10.0.0.4 | "+
		"sed 's/secret: .*/secret: "+secondSecret+"/' >"+stranger.ConfigFile)
	p.must(stranger.Start())
	eventually(t, "the member with another secret says so", func() (bool, string) {
		return strings.Contains(stranger.Log(), "different values in tls.secret"), stranger.Log()
	})
	if out, ok := p.try(stranger, "tanistctl list"); ok || !strings.Contains(out, "tls.secret") {
		t.Errorf("tanistctl with another secret:\n%s", out)
	}
	if out := p.shell(first, "tanistctl etcd members"); slices.Contains(strings.Fields(out), "node4") {
		t.Errorf("it has joined:\n%s", out)
	}
}
