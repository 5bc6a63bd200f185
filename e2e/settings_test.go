//go:build linux

package e2e

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestSettings runs a pair that replicates with client certificates, which pg_ident maps to the
// role.
func TestSettings(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: shortTimeouts(), Config: withClientCertificates})
	c.runPhases([]phase{
		{"list shows how far a clone is", showsProgress},
		{"a renewed client certificate", usesRenewedCertificate},
		{"an old name of a parameter", translatesOldName},
		{"cluster_type and member_slots_ttl", dropsSlotOfAbsentMember},
	})
}

// writeCertificate writes the file that has the certificate and the key of a member, and returns
// its path.
func writeCertificate(c *testcluster.Cluster, n *testcluster.Node, name string) (string, error) {
	issued, err := c.Authority.Issue(name, n.Host)
	if err != nil {
		return "", err
	}
	cert, certErr := os.ReadFile(issued.Cert)
	key, keyErr := os.ReadFile(issued.Key)
	path, err := n.WriteFile("member.pem", string(cert)+string(key))
	return path, errors.Join(certErr, keyErr, err, os.Chmod(path, 0o600))
}

func withClientCertificates(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	pem, err := writeCertificate(c, n, "member-"+n.Name)
	if err != nil {
		return nil, err
	}
	cfg, err := testcluster.BaseConfig(c, n)
	for path, value := range map[string]any{
		"parameters.ssl": "on", "parameters.ssl_ca_file": c.Authority.CA(),
		"parameters.ssl_cert_file": pem, "parameters.ssl_key_file": pem,
		"authentication.replication": map[string]any{
			"username": "replicator", "sslmode": "verify-full",
			"sslrootcert": c.Authority.CA(), "sslcert": pem, "sslkey": pem,
		},
		"pg_hba": []any{
			"local all all trust",
			"host all all 127.0.0.0/8 trust",
			"hostssl replication all 127.0.0.0/8 cert map=members",
		},
		"pg_ident":   []any{"members /^member- replicator"},
		"basebackup": []any{map[string]any{"max-rate": "2M"}},
	} {
		testcluster.Set(cfg, "postgresql."+path, value)
	}
	return cfg, err
}

func showsProgress(c *cluster) {
	n, err := c.AddNode("n2")
	c.must(err)
	c.must(n.Start())
	c.awaitCtlOutput(" s left", "list")
	c.awaitHealthy()
}

// usesRenewedCertificate replaces the file of the leader's certificate. After a switchover it
// streams with the new one.
func usesRenewedCertificate(c *cluster) {
	_, err := writeCertificate(c.Cluster, c.awaitHealthy(), "member-renewed")
	c.must(err)
	leader, _ := c.swapRoles()
	c.awaitQuery(leader, "/CN=member-renewed", "select client_dn from pg_stat_ssl join pg_stat_replication using (pid)")
}

func translatesOldName(c *cluster) {
	leader := c.awaitHealthy()
	c.patchConfig(leader, parameters(map[string]any{"wal_keep_segments": 20}))
	c.awaitQuery(leader, "320MB", "show wal_keep_size")
	c.mustDo(func(ctx context.Context) error { return leader.WaitLog(ctx, "wal_keep_size") })
}

func dropsSlotOfAbsentMember(c *cluster) {
	leader := c.awaitHealthy()
	n := c.standby(leader)
	c.mustDo(n.Stop)
	c.patchConfig(leader, map[string]any{"slots": map[string]any{
		"here":      map[string]any{"type": "physical", "cluster_type": "primary"},
		"elsewhere": map[string]any{"type": "physical", "cluster_type": "standby"}}})
	const names = "select string_agg(slot_name, ' ' order by slot_name) from pg_replication_slots"
	c.awaitQuery(leader, "here "+n.Name, names)
	c.patchConfig(leader, map[string]any{"member_slots_ttl": "2s"})
	c.awaitQuery(leader, "here", names)
}
