//go:build linux

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestSharedSettings changes what all members have in common, without touching a member's file.
func TestSharedSettings(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2, Config: withSharedRules})
	c.runPhases([]phase{
		{"mistaken rules are undone", undoesMistakenRules},
		{"so are those of a REST client", undoesMistakenRequests},
		{"a lockout is repaired", repairsLockout},
		{"names for the certificate", reissuesCertificates},
		{"the monitor's user", sharesMonitorUser},
	})
}

// withSharedRules is secured like a generated file.
func withSharedRules(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	n.Scheme, n.RESTUser, n.RESTPassword = "https", "tanist", "for-commands"
	cfg, err := testcluster.BaseConfig(c, n)
	for path, value := range map[string]any{
		"tls.secret":             firstSecret,
		"restapi.authentication": map[string]any{"username": n.RESTUser, "password": n.RESTPassword},
		"bootstrap.pg_hba":       nil,
		"bootstrap.dcs.postgresql.pg_hba": []string{
			"local all all trust", "host replication replicator all scram-sha-256", "host all all all scram-sha-256",
		},
	} {
		testcluster.Set(cfg, path, value)
	}
	return cfg, err
}

func undoesMistakenRules(c *cluster) {
	before := c.ctl("hba", "list")
	for command, why := range map[string]string{
		"remove host replication replicator all scram-sha-256": "no standby can connect",
		"add host replication replicator all reject":           "cannot log in to n1 for replication",
		"add host all postgres all reject":                     "could not be rewound",
		"add local all all reject":                             "over the Unix socket",
		"add host all app all scarm-sha-256":                   "invalid authentication method",
	} {
		c.checkCtlFails(why, append([]string{"hba"}, strings.Fields(command)...)...)
	}
	c.checkCtlFails("the agent of n2 cannot log in", "edit-config", "--force", "-s",
		"postgresql.pg_hba=[host replication replicator all scram-sha-256]")
	if after := c.ctl("hba", "list"); after != before {
		c.t.Errorf("the rules were\n%sand are\n%s", before, after)
	}
	if out := c.ctl("hba", "add", "hostnossl", "all", "app", "all", "reject"); strings.Contains(out, "Warning") {
		c.t.Error(out)
	}
	for _, n := range c.Nodes {
		conninfo := fmt.Sprintf("host=%s port=%d user=app sslmode=disable", n.Host, n.PGPort)
		if _, out := c.tryPsql(conninfo); !strings.Contains(out, "pg_hba.conf rejects connection") {
			c.t.Errorf("%s does not use the rule when the command has returned: %s", n.Name, out)
		}
	}
}

func undoesMistakenRequests(c *cluster) {
	standby, before := c.standby(c.awaitHealthy()), c.ctl("show-config")
	send := func(method, databases string) (int, string) {
		rules := []string{"local all all trust", "host " + databases + " all all scram-sha-256"}
		code, reply, err := standby.RESTWithoutTimeout(c.t.Context(), method, "/config",
			map[string]any{"postgresql": map[string]any{"pg_hba": rules}})
		c.must(err)
		return code, reply
	}
	for _, method := range []string{http.MethodPatch, http.MethodPut} {
		code, reply := send(method, "all")
		if code != http.StatusBadRequest || !strings.Contains(reply, "replication") {
			c.t.Errorf("%s without a rule for replication: %d %s", method, code, reply)
		}
	}
	if after := c.ctl("show-config"); after != before {
		c.t.Errorf("the configuration was\n%sand is\n%s", before, after)
	}
	if code, reply := send(http.MethodPatch, "all,replication"); code != http.StatusOK {
		c.t.Errorf("rules that work: %d %s", code, reply)
	}
}

// repairsLockout also shows that an agent which is restarted meanwhile applies the repair.
func repairsLockout(c *cluster) {
	standby := c.standby(c.awaitHealthy())
	c.ctl("hba", "add", "--no-login-test", "local all,replication all reject")
	c.ctl("hba", "add", "--no-login-test", "host all,replication all all reject")
	c.mustDo(standby.KillAgent)
	c.must(standby.Start())
	c.mustDo(standby.WaitResponse)
	c.ctl("hba", "remove", "local all,replication all reject")
	c.ctl("hba", "remove", "host all,replication all all reject")
	c.awaitHealthy()
	c.awaitDoctor("login-fails", false)
}

func reissuesCertificates(c *cluster) {
	leader, ca := c.awaitHealthy(), c.clientFiles("app").CAFile
	login := " user=postgres password=" + c.Password
	verifies := func(n *testcluster.Node, name string) bool {
		ok, _ := c.tryPsql(fmt.Sprintf("host=%s hostaddr=%s port=%d sslmode=verify-full sslrootcert=%s",
			name, n.Host, n.PGPort, ca) + login)
		return ok
	}
	own, err := os.ReadFile(leader.DataDir + ".tls/member.pem")
	c.must(err)
	for _, names := range [][2]string{{"old.example.com", "db.example.com"}, {"db.example.com", "old.example.com"}} {
		if out := c.ctl("edit-config", "--force", "-s", "tls.extra_names="+names[0]); strings.Contains(out, "Warning") {
			c.t.Error(out)
		}
		for _, n := range c.Nodes {
			if !verifies(n, names[0]) || verifies(n, names[1]) {
				c.t.Errorf("%s must present %s, and not %s", n.Name, names[0], names[1])
			}
		}
	}
	if now, err := os.ReadFile(leader.DataDir + ".tls/member.pem"); err != nil || string(now) != string(own) {
		c.t.Errorf("the certificate for the DCS and the REST API has changed: %v", err)
	}

	standby := c.standby(leader)
	c.mustDo(standby.Stop)
	c.must(os.RemoveAll(standby.DataDir + ".tls"))
	c.must(os.RemoveAll(standby.DataDir))
	c.must(standby.Start())
	c.awaitHealthy()
	proxy := c.startPrintedHAProxy(haproxy.Plain)
	c.ctl("switchover", "--force")
	c.awaitHealthy()
	client := c.proxyConninfo(proxy, "db.example.com", ca) + login +
		" target_session_attrs=primary hostaddr=" + c.Address
	eventually(c.t, "a client verifies a new member through the proxy", func() (bool, string) {
		return c.tryPsql(client)
	})
}

func sharesMonitorUser(c *cluster) {
	ca, err := os.ReadFile(filepath.Join(c.Nodes[0].DataDir+".tls", "ca.crt"))
	c.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
	}}
	check := func(method, path, password string, want int) {
		for _, n := range c.Nodes {
			r, err := http.NewRequestWithContext(c.t.Context(), method, "https://"+n.RESTAddress()+path, nil)
			c.must(err)
			r.SetBasicAuth("monitor", password)
			response, err := client.Do(r)
			c.must(err)
			if response.Body.Close(); response.StatusCode != want {
				c.t.Errorf("%s %s on %s: %d, want %d", method, path, n.Name, response.StatusCode, want)
			}
		}
	}
	lastWord := func(out string) string { return out[strings.LastIndex(strings.TrimSpace(out), "\n")+1 : len(out)-1] }
	first := lastWord(c.ctl("monitor-user"))
	check(http.MethodGet, "/cluster", first, http.StatusOK)
	check(http.MethodPost, "/reload", first, http.StatusUnauthorized)
	second := lastWord(c.ctl("monitor-user", "--force"))
	check(http.MethodGet, "/cluster", first, http.StatusUnauthorized)
	check(http.MethodGet, "/cluster", second, http.StatusOK)
	c.ctl("edit-config", "--force", "-s", "tanist.monitor=null")
	check(http.MethodGet, "/cluster", second, http.StatusUnauthorized)
}
