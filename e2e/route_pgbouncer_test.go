//go:build linux

package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/recipetest"
	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// replaceInFile replaces the matches of pattern.
func (c *routedCluster) replaceInFile(path, pattern, replacement string) {
	c.t.Helper()
	text, err := os.ReadFile(path)
	c.must(err)
	c.must(os.WriteFile(path, regexp.MustCompile(pattern).ReplaceAll(text, []byte(replacement)), 0))
}

// restartFollower returns when the new follower has logged all texts.
func (c *routedCluster) restartFollower(texts ...string) {
	c.t.Helper()
	follower := c.bouncer.Follower
	c.kill(follower)
	before := len(follower.Log())
	c.must(follower.Start())
	for _, text := range texts {
		eventually(c.t, "the follower says "+text, func() (bool, string) {
			log := follower.Log()[before:]
			return strings.Contains(log, text), log
		})
	}
}

func (c *routedCluster) awaitDatabase(name, column, value string) {
	c.t.Helper()
	want := map[string]string{column: value}
	c.mustDo(func(ctx context.Context) error { return c.bouncer.AwaitDatabase(ctx, name, want) })
}

// TestRoutePgBouncerSettings starts the follower with settings that PgBouncer refuses, or with
// which its clients would fail.
func TestRoutePgBouncerSettings(t *testing.T) {
	t.Parallel()
	c := &routedCluster{cluster: startCluster(t, testcluster.Options{Nodes: 1})}
	c.awaitHealthy()
	c.bouncer = c.startPgBouncer("east")
	b := c.bouncer

	c.replaceInFile(b.IniFile, "server_login_retry = .*", "server_login_retry = 0\nmin_pool_size = 1")
	c.replaceInFile(b.IniFile, "tcp_keepidle = .*", "tcp_keepidle = 0")
	c.console("RELOAD")
	c.replaceInFile(b.FollowerFile, "postgres: pool_size=8", "postgres: poolsize=9\n    added: size=1")
	c.replaceInFile(b.FollowerFile, "pool_size=2", "pool_size=3")
	c.restartFollower("server_login_retry is 0", "tcp_keepidle is not in force", "gets min_pool_size=0",
		"keeps its previous settings", "is left out")
	c.awaitDatabase("second-app", "pool_size", "3")

	c.replaceInFile(b.IniFile, "min_pool_size = 1", "$0\nso_reuseport = 1")
	c.restartPgBouncer()
	c.awaitDatabase("postgres", "pool_size", "8")
	c.awaitDatabase("postgres", "min_pool_size", "0")
	c.awaitDatabase("sessions", "min_pool_size", "1")
	c.restartFollower("using the primary")
	c.replaceInFile(b.FollowerFile, "console: .*", "console: "+b.Conninfo("pgbouncer"))
	c.restartFollower("PgBouncer has so_reuseport")
}

// TestRouteToAGeneratedCluster gives the follower the manual's login, on a cluster that has a
// secret and a login as generated files have.
func TestRouteToAGeneratedCluster(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	closed := func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		cfg, err := testcluster.BaseConfig(c, n)
		testcluster.Set(cfg, "tls.secret", firstSecret)
		testcluster.Set(cfg, "tls.allow_plain", true) // the harness reads /cluster over HTTP
		n.RESTUser, n.RESTPassword = "tanist", "ADMIN"
		testcluster.Set(cfg, "restapi.authentication", map[string]any{"username": "tanist", "password": "ADMIN"})
		testcluster.Set(cfg, "restapi.monitor", map[string]any{"username": "monitor", "password": "PASSWORD"})
		return cfg, err
	}
	c := &routedCluster{cluster: startCluster(t, testcluster.Options{Nodes: 2, Config: closed})}
	c.awaitHealthy()
	example, err := recipetest.Block(t.Context(), recipetest.Manual, "console:")
	c.must(err)
	dir, err := c.MakeDir("certificates")
	c.must(err)
	c.ctl("certificate", dir)
	login := strings.Replace(regexp.MustCompile(`restapi: .*`).FindString(example), "/etc/pgbouncer/tanist", dir, 1)
	members := strings.ReplaceAll("members: "+strings.Join(routetest.Members(c.Cluster), ", "), "http:", "https:")
	ctx, cancel := c.ctx()
	defer cancel()
	c.bouncer, err = routetest.StartPgBouncer(ctx, c.Cluster, "east", "", members, login) // the later key counts
	c.mustHave(err)
	c.ctl("switchover", "--force")
	c.awaitResumed()
}
