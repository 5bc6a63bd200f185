//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestHBAWithBootstrapRules uses tanistctl hba on a cluster whose rules came from bootstrap.pg_hba,
// as in most files written for Patroni. The first shared list replaces each member's file.
func TestHBAWithBootstrapRules(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2})
	c.runPhases([]phase{
		{"files that cannot be copied", refusesToCopyRules},
		{"a first rule that is undone", undoesFirstRule},
		{"several commands at once", addsRulesAtOnce},
	})
}

// rulesOf returns the rules in a server's pg_hba.conf.
func (c *cluster) rulesOf(n *testcluster.Node) string {
	return c.query(n, `SELECT string_agg(concat_ws(' ', type, database, user_name, address, netmask, auth_method,
		error), E'\n' ORDER BY line_number) FROM pg_hba_file_rules`)
}

func refusesToCopyRules(c *cluster) {
	path := filepath.Join(c.standby(c.awaitHealthy()).DataDir, "pg_hba.conf")
	original, err := os.ReadFile(path)
	c.must(err)
	// Not every build has LDAP, and PostgreSQL 19 has removed RADIUS.
	withSecret := "radius radiusservers=127.0.0.1 radiussecrets=x"
	if pgtest.Major(c.t, c.PGBin) >= 19 {
		withSecret = "ldap ldapserver=a ldapbindpasswd=x ldapbasedn=b"
	}
	for line, why := range map[string]string{
		"host reports reporter 192.0.2.0/24 md5":  `has the rule "host reports`,
		"host all all 192.0.2.0/24 " + withSecret: "contains a secret",
		"host all all 192.0.2.0/24 scarm":         "would not start again",
	} {
		c.must(os.WriteFile(path, fmt.Appendf(nil, "%s%s\n", original, line), 0o600))
		c.checkCtlFails(why, "hba", "add", "host app app 192.0.2.0/24 md5")
	}
	c.must(os.WriteFile(path, original, 0o600))
	if config := c.ctl("show-config"); strings.Contains(config, "pg_hba") {
		c.t.Errorf("a refused command has stored rules:\n%s", config)
	}
}

func undoesFirstRule(c *cluster) {
	before := c.rulesOf(c.awaitHealthy())
	c.checkCtlFails("was undone", "hba", "add", "local all all reject")
	for _, n := range c.Nodes {
		if after := c.rulesOf(n); after != before {
			c.t.Errorf("%s had the rules\n%s\nand has\n%s", n.Name, before, after)
		}
	}
}

// addsRulesAtOnce starts from bootstrap.pg_hba's state again, so that the commands also race to
// copy.
func addsRulesAtOnce(c *cluster) {
	c.ctl("edit-config", "--force", "-s", "postgresql.pg_hba=null")
	before := c.rulesOf(c.awaitHealthy())
	ctx, cancel := c.ctx()
	defer cancel()
	var all sync.WaitGroup
	for _, name := range []string{"a", "b", "c", "c"} {
		all.Go(func() {
			out, code, err := c.Ctl(ctx, "hba", "add", "host "+name+" app 192.0.2.0/24 md5")
			if err != nil || code != 0 {
				c.t.Errorf("add %s: exit %d, %v\n%s", name, code, err, out)
			}
		})
	}
	all.Wait()
	for _, n := range c.Nodes {
		added, isKept := strings.CutSuffix(c.rulesOf(n), before)
		if !isKept || strings.Count(added, "{app}") != 3 {
			c.t.Errorf("%s had the rules\n%s\nand has\n%s", n.Name, before, c.rulesOf(n))
		}
	}
}
