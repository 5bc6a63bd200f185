//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/monitoring"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

func TestMonitoringRules(t *testing.T) {
	tier.NeedAll(t)
	promtool := exec.CommandContext(t.Context(), "promtool", "test", "rules", "testdata/alerts_test.yml")
	out, err := promtool.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

// TestMonitoringOfACluster runs the rules as they are shipped, so it waits for their minutes.
func TestMonitoringOfACluster(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Config: monitoredConfig, Dynamic: map[string]any{
		"ttl": 20, "loop_wait": 2, "retry_timeout": 8, "synchronous_mode": true, "synchronous_mode_strict": true,
	}})
	leader := c.awaitHealthy()
	standby, spare := c.standby(leader), c.Nodes[2]
	p := startPrometheus(c)
	p.awaitSound()
	p.await(`tanist_certificate_expiry_timestamp_seconds{use="postgresql"} > time()`)

	c.mustDo(standby.Stop)
	c.mustDo(spare.Stop)
	p.awaitAlert("TanistCommitsWait", `name="`+leader.Name+`"`)
	if got := p.query(`ALERTS{alertname="TanistNoWritablePrimary"}`); len(got) > 0 {
		t.Errorf("a second alert for the same cause: %v", got)
	}
	p.checkDashboard("Findings now", "Findings over time")
	c.must(standby.Start())
	c.must(spare.Start())
	p.awaitSound()

	c.mustDo(leader.KillHost)
	c.awaitNewLeader(leader)
	p.await(`tanist_leader_change_seconds{name="` + spare.Name + `"} > 10`)
	p.awaitAlert("TanistLeaderChanged", `scope="demo"`)
	p.checkDashboard()

	c.mustDo(standby.KillHost) // the last member may not lead
	p.awaitAlert("TanistNoWritablePrimary", `scope="demo"`)
	p.awaitAlert("TanistMemberMissing", `name="`+leader.Name+`"`)
	p.checkDashboard("Roles", "Writes")
}

// monitoredConfig gives each server a certificate. n3 neither leads nor confirms commits.
func monitoredConfig(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	if n.Name == "n3" {
		testcluster.Set(cfg, "tags", map[string]any{"nofailover": true, "nosync": true})
	}
	files, err := c.Authority.Issue(n.Name, n.Host)
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(files.Key)
	if err != nil {
		return nil, err
	}
	ownKey, err := n.WriteFile("server.key", string(key))
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]string{"ssl": "on", "ssl_cert_file": files.Cert, "ssl_key_file": ownKey} {
		testcluster.Set(cfg, "postgresql.parameters."+name, value)
	}
	return cfg, os.Chmod(ownKey, 0o600)
}

// prometheus is a real Prometheus that scrapes a cluster and evaluates the shipped rules.
type prometheus struct {
	c       *cluster
	address string
}

func startPrometheus(c *cluster) *prometheus {
	c.t.Helper()
	var targets []string
	for _, n := range c.Nodes {
		targets = append(targets, n.RESTAddress())
	}
	return startPrometheusWith(c, `static_configs: [{targets: ["`+strings.Join(targets, `", "`)+`"]}]`)
}

// startPrometheusWith takes the line of the scrape job that finds the members.
func startPrometheusWith(c *cluster, discovery string) *prometheus {
	c.t.Helper()
	rules, err := os.ReadFile(filepath.Join(monitoring.Folder, "alerts.yml"))
	c.must(err)
	_, err = c.WriteFile("alerts.yml", string(rules))
	c.must(err)
	config, err := c.WriteFile("prometheus.yml", fmt.Sprintf(`
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: tanist
    %s
`, discovery))
	c.must(err)
	data, err := c.MakeDir("prometheus")
	c.must(err)
	port, err := c.FreePort()
	c.must(err)
	program, err := exec.LookPath("prometheus")
	c.must(err)
	p := &prometheus{c, net.JoinHostPort(c.Address, strconv.Itoa(port))}
	log, _, err := c.Spawn("prometheus", program,
		"--config.file="+config, "--storage.tsdb.path="+data, "--web.listen-address="+p.address)
	c.must(err)
	eventually(c.t, "Prometheus answers", func() (bool, string) {
		_, err := p.tryQuery("up")
		text, readErr := os.ReadFile(log)
		return err == nil, fmt.Sprint(err, readErr, string(text))
	})
	return p
}

// querySample is one element of the result of a query.
type querySample struct {
	Metric map[string]string
	Value  [2]json.Number // its time, and the value
}

func (p *prometheus) tryQuery(expr string) ([]querySample, error) {
	target := "http://" + p.address + "/api/v1/query?query=" + url.QueryEscape(expr)
	request, err := http.NewRequestWithContext(p.c.t.Context(), http.MethodGet, target, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var answer struct {
		Status, Error string
		Data          struct{ Result []querySample }
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return nil, fmt.Errorf("query %s: %w", expr, err)
	}
	if answer.Status != "success" {
		return nil, fmt.Errorf("query %s: %s", expr, answer.Error)
	}
	return answer.Data.Result, nil
}

func (p *prometheus) query(expr string) []querySample {
	p.c.t.Helper()
	result, err := p.tryQuery(expr)
	p.c.must(err)
	return result
}

// await waits until a query has a result.
func (p *prometheus) await(expr string) {
	p.c.t.Helper()
	eventually(p.c.t, expr, func() (bool, string) {
		if len(p.query(expr)) > 0 {
			return true, ""
		}
		return false, fmt.Sprint(p.query("ALERTS"))
	})
}

func (p *prometheus) awaitAlert(name, matcher string) {
	p.c.t.Helper()
	p.await(`ALERTS{alertstate="firing", alertname="` + name + `", ` + matcher + `}`)
	p.c.t.Logf("%s fires; all: %v", name, p.query(`count by (alertname, alertstate, kind) (ALERTS)`))
}

// awaitSound waits for a synchronous standby, and until no alert fires or is about to.
func (p *prometheus) awaitSound() {
	p.c.t.Helper()
	p.await(`count(tanist:member:known) == 3 and sum(patroni_sync_standby) == 1 and absent(ALERTS{severity!="info"})`)
}

// checkDashboard checks that each query of these panels, or of all, has a result.
func (p *prometheus) checkDashboard(panels ...string) {
	p.c.t.Helper()
	variables := strings.NewReplacer("$scope", p.c.Scope, "$__rate_interval", "10s")
	for _, q := range monitoring.Queries(p.c.t) {
		if len(panels) == 0 || slices.Contains(panels, q.Panel) {
			expr := variables.Replace(q.Expr)
			p.await(expr)
			p.c.t.Logf("%s: %v", q.Panel, p.query(expr))
		}
	}
}
