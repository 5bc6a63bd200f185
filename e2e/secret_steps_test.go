//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestOwnCertificateThroughAllSteps takes a cluster whose dynamic configuration names its server
// certificate through docs/security.md: it gets a secret, rotates it, and changes all its
// passwords, each of them in a file. Meanwhile a client with verify-full writes through HAProxy, in
// strict synchronous mode.
//
//evidence:wrong-setting may-skip
func TestOwnCertificateThroughAllSteps(t *testing.T) {
	tier.NeedAll(t)
	c := startWithOwnCertificate(t)
	leader := c.awaitHealthy()
	c.awaitSynchronousStandby(leader)
	c.query(leader, "create role app superuser login password 'app'")
	proxy := c.startPrintedHAProxy(haproxy.Plain)
	conninfo := c.proxyConninfo(proxy, c.Address, c.Authority.CA()) + " user=app password=app"
	cfg, err := pgconn.ParseConfig(conninfo)
	c.must(err)
	app := writers.Application{Config: cfg, Clients: 2, Interval: 20 * time.Millisecond, Timeout: 30 * time.Second}
	writer := &ledger{c.startWriters(leader, writers.Options{Only: &app}), c.cluster}
	step := func(section map[string]any) {
		c.edit("tls", section)
		c.reexec(len(c.Nodes))
		c.checkPsql(conninfo) // a new connection, with libpq
		writer.awaitProgress()
	}
	current, previous := c.secretFile("tls", firstSecret), c.secretFile("previous", firstSecret)

	c.edit("tls", map[string]any{"secret_file": current, "allow_plain": true})
	c.checkCtlFails("would replace the server certificate", "reexec", "--force")
	c.edit("postgresql.parameters.ssl", "on")
	step(map[string]any{"secret_file": current, "allow_plain": true})
	c.awaitDoctor("store-open", false)
	step(map[string]any{"secret_file": current})
	c.secretFile("tls", secondSecret)
	step(map[string]any{"secret_file": current, "previous_secret_file": previous})
	step(map[string]any{"secret_file": current})
	c.changePasswords(leader)
	c.checkPsql(conninfo)
	// The standbys must log in again, or no commit would be acknowledged.
	c.query(leader, "select pg_terminate_backend(pid, 10000) from pg_stat_replication")
	writer.awaitProgress()

	if lost := writer.lost(leader); len(lost) > 0 || len(writer.Fails) > 0 {
		t.Errorf("lost rows: %v; failed commits: %v", lost, writer.Fails)
	}
	t.Logf("%d commits, with at most %v between two", len(writer.Acks), writer.longestGap())
}

// editedCluster is a cluster whose members all have the same changes to BaseConfig.
type editedCluster struct {
	*cluster
	edits map[string]any
}

// edit sets a key in the files of all members.
func (c *editedCluster) edit(key string, value any) {
	c.edits[key] = value
	for _, n := range c.Nodes {
		cfg, err := testcluster.BaseConfig(c.Cluster, n)
		c.must(err)
		for key, value := range c.edits {
			testcluster.Set(cfg, key, value)
		}
		c.must(n.WriteConfig(cfg))
	}
}

// secretFile writes a file that only the cluster's user may read, and returns its path.
func (c *cluster) secretFile(name, text string) string {
	path, err := c.WriteFile(name+".secret", text+"\n")
	c.must(errors.Join(err, os.Chmod(path, 0o600)))
	return path
}

// issueServerCertificate returns the parameters for one certificate that is valid for all hosts.
func (c *cluster) issueServerCertificate() map[string]any {
	hosts := []string{c.Address}
	for _, n := range c.Nodes {
		hosts = append(hosts, n.Host)
	}
	files, err := c.Authority.Issue("server", hosts...)
	c.must(err)
	key, err := os.ReadFile(files.Key)
	c.must(err)
	return map[string]any{"ssl": "on", "ssl_cert_file": files.Cert, "ssl_key_file": c.secretFile("key", string(key))}
}

func startWithOwnCertificate(t *testing.T) *editedCluster {
	settings := reexecSettings()
	settings["synchronous_mode"], settings["synchronous_mode_strict"] = true, true
	c := &editedCluster{edits: map[string]any{}}
	c.cluster = newCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore, Dynamic: settings})
	settings["postgresql"] = map[string]any{"use_pg_rewind": true, "parameters": c.issueServerCertificate()}
	c.edit("postgresql.pg_hba", []string{
		"host all all all scram-sha-256", "hostssl replication all all scram-sha-256", "local all all trust",
	})
	credentials := func(user, password string) map[string]any {
		return map[string]any{"username": user, "password_file": c.secretFile(user, password)}
	}
	c.edit("restapi.authentication", credentials("admin", "first-of-admin"))
	c.edit("restapi.monitor", credentials("monitor", "first-of-monitor"))
	c.edit("postgresql.authentication", map[string]any{
		"superuser":   credentials("postgres", c.Password),
		"replication": credentials("replicator", "first-of-replicator"),
		"rewind":      credentials("rewinder", "first-of-rewinder"),
	})
	for _, n := range c.Nodes {
		c.must(n.Start())
	}
	return c
}

func (c *editedCluster) changePasswords(leader *testcluster.Node) {
	for _, role := range []string{"replicator", "rewinder", "postgres"} {
		c.query(leader, fmt.Sprintf("alter role %s password 'second-of-%[1]s'", role))
	}
	c.Password = "second-of-postgres"
	for _, user := range []string{"replicator", "rewinder", "postgres", "admin", "monitor"} {
		c.secretFile(user, "second-of-"+user)
	}
	for _, n := range c.Nodes {
		c.must(n.Reload())
	}
	eventually(c.t, "doctor finds nothing", func() (bool, string) {
		out, code, err := c.Ctl(c.t.Context(), "doctor")
		return err == nil && code == 0, out
	})
}

// proxyConninfo reaches the primary through h, and verifies that its certificate is valid for name.
func (c *cluster) proxyConninfo(h *testcluster.HAProxy, name, caFile string) string {
	return fmt.Sprintf("host=%s port=%d dbname=postgres sslmode=verify-full sslrootcert=%s",
		name, h.Ports["primary"], caFile)
}

func (c *cluster) tryPsql(conninfo string) (ok bool, output string) {
	out, code, err := c.Run(c.t.Context(), filepath.Join(c.PGBin, "psql"), "-Xw", "-d", conninfo, "-c", "select")
	return err == nil && code == 0, out
}

func (c *cluster) checkPsql(conninfo string) {
	c.t.Helper()
	if ok, out := c.tryPsql(conninfo); !ok {
		c.t.Errorf("psql: %s", out)
	}
}

// TestStepsThatAreRefused makes mistakes in a cluster with the certificates from its secret. Its
// agents may not enter their HOME, where libpq looks for a client certificate.
//
//evidence:wrong-setting may-skip
func TestStepsThatAreRefused(t *testing.T) {
	tier.NeedAll(t)
	home := filepath.Join(t.TempDir(), "home")
	if err := os.Mkdir(home, 0); err != nil {
		t.Fatal(err)
	}
	o := testcluster.Options{Kind: testcluster.EmbedEtcdStore, Dynamic: reexecSettings(), Env: []string{"HOME=" + home}}
	c := &editedCluster{startCluster(t, o), map[string]any{}}
	leader := c.awaitHealthy()
	standby := c.standby(leader)

	c.edit("tls", map[string]any{"secret": firstSecret, "allow_plain": true})
	c.reexec(1, c.Scope, standby.Name)
	c.edit("tls", map[string]any{"secret": firstSecret})
	c.checkStepRefused(standby, "does not use TLS yet")
	c.edit("tls", map[string]any{"secret": firstSecret, "allow_plain": true})
	c.reexec(2)
	c.awaitDoctor("store-open", false)
	c.applyTLS(map[string]any{"secret": firstSecret})
	c.checkClosed(leader)

	rotating := map[string]any{"secret": secondSecret, "previous_secret": firstSecret}
	c.edit("tls", rotating)
	c.reexec(1, c.Scope, standby.Name)
	c.edit("tls", map[string]any{"secret": secondSecret})
	c.checkStepRefused(standby, "would fail")
	c.edit("tls", rotating)
	c.reexec(2)
	c.edit("tls", map[string]any{"secret": secondSecret, "extra_names": []string{"db.example.com"}})
	c.reexec(3)
	client := c.proxyConninfo(c.startPrintedHAProxy(haproxy.Plain), "db.example.com", c.clientFiles("app").CAFile)
	eventually(t, "a client verifies the name of the proxy", func() (bool, string) {
		return c.tryPsql(client + " user=postgres sslcert=/nonexistent hostaddr=" + c.Address)
	})
	c.checkOwnCertificateMistakes(leader)
}

// checkOwnCertificateMistakes tries to give the leader a certificate that is not from the secret.
func (c *editedCluster) checkOwnCertificateMistakes(leader *testcluster.Node) {
	own := c.issueServerCertificate()
	c.edit("postgresql.parameters.ssl_cert_file", own["ssl_cert_file"])
	c.checkStepRefused(leader, "without having another one")
	c.edit("postgresql.parameters.ssl", "on")
	c.edit("postgresql.parameters.ssl_key_file", own["ssl_key_file"])
	c.checkStepRefused(leader, "give the standbys their own certificates first")
	c.awaitDoctor("certificate-overridden", false)
	c.ctl("edit-config", "--force", "-p", fmt.Sprint("ssl_cert_file=", own["ssl_cert_file"]))
	c.awaitDoctor("certificate-overridden", true)
	c.reexec(3)
	c.awaitDoctor("certificate-overridden", false)
}

// checkStepRefused runs tanistctl with a file that all members accept, whatever step they are at.
func (c *cluster) checkStepRefused(n *testcluster.Node, why string) {
	c.t.Helper()
	cfg, err := os.ReadFile(n.ConfigFile)
	c.must(err)
	dir, err := c.MakeDir("operator")
	c.must(err)
	section := "tls: {allow_plain: true, secret: " + firstSecret + "}"
	if strings.Contains(string(cfg), secondSecret) {
		section = "tls: {secret: " + secondSecret + ", previous_secret: " + firstSecret + "}"
	}
	c.must(errors.Join(os.WriteFile(dir+"/0.yml", cfg, 0o644), os.WriteFile(dir+"/1.yml", []byte(section), 0o644)))
	out, code, err := c.Run(c.t.Context(), c.Programs.Tanistctl(), "-c", dir, "reexec", "--force", c.Scope, n.Name)
	if err != nil || code != 1 || !strings.Contains(out, why) {
		c.t.Fatalf("reexec of %s: exit %d, %v\n%s\nwant a refusal with %q", n.Name, code, err, out, why)
	}
	c.t.Log(out)
}
