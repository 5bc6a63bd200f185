package rest_test

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/resttest"
)

const metricsPageHead = `# Metrics

Each member serves these metrics for Prometheus at ~GET /metrics~.
[Monitoring](monitoring.md) has the alerts and the dashboard that use them.

* Every metric has the labels ~scope~ (the cluster) and ~name~ (the member).
* Metrics that begin with ~patroni_~ have the same names and types as in Patroni, so that existing
  dashboards keep working. For that reason, WAL positions have the type counter.
* ~tanist_ailing~ has one sample for each current [health problem](operations.md#unhealthy-servers)
  of the server or its disks. A healthy member does not export this metric at all.
* ~tanist_findings~ is exported only while the member reports [findings](findings.md).
* ~tanist_rule_total~ has one sample for each [rule](rules.md) that has made a decision.
* In the names of the metrics, *store* means the DCS, *authority* means the
  [leader lease](glossary.md), and *fence* means the guard.

| metric | type | more labels | description |
| --- | --- | --- | --- |
`

// describedMetric is one row of docs/reference/metrics.md.
type describedMetric struct {
	name, kind, help string
	labels           []string // without scope and name
}

// oneCertificate is the doctor of a member with a certificate.
type oneCertificate struct{ doctor.Service }

func (oneCertificate) Certificates() []doctor.Certificate {
	return []doctor.Certificate{{Use: "restapi", NotAfter: resttest.Started()}}
}

// scrapeAllMetrics requests the metrics of a member that has a sample of each one.
func scrapeAllMetrics(t *testing.T) []describedMetric {
	t.Helper()
	now := resttest.Started()
	status := resttest.Primary("n1", now, resttest.Cluster("n1", "n2"))
	status.Ails = []postgres.Ailment{{Kind: postgres.CommitsBlocked}}
	status.Findings = []finding.Finding{finding.New(finding.CommitsBlocked, "n1", "commits wait")}
	status.Cluster.Events = []dcs.Event{{At: now, Leader: "n1"}}
	status.Cluster.Verified = &dcs.Verified{At: now}
	status.Cluster.Backups = &dcs.Backups{Full: dcs.BackupJob{Next: now, Success: dcs.BackupRun{ID: "a", Ended: now}}}
	status.RuleCounts = map[ha.RuleID]uint64{"sync.keep": 1}
	handler, err := rest.NewHandler(rest.Config{
		Node:   resttest.NewNode(now, status),
		Store:  resttest.NewStore(status.Cluster),
		Peers:  resttest.Peers{},
		Doctor: oneCertificate{},
		Patch:  func(old, _ []byte) ([]byte, bool, error) { return old, false, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))

	family := regexp.MustCompile(`(?m)^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n\w+\{(.*)\}`)
	label := regexp.MustCompile(`(\w+)="`)
	var metrics []describedMetric
	for _, match := range family.FindAllStringSubmatch(response.Body.String(), -1) {
		m := describedMetric{name: match[1], help: match[2], kind: match[3]}
		for _, l := range label.FindAllStringSubmatch(match[4], -1) {
			if l[1] != "scope" && l[1] != "name" {
				m.labels = append(m.labels, "`"+l[1]+"`")
			}
		}
		metrics = append(metrics, m)
	}
	return metrics
}

func TestMetricsPageIsCurrent(t *testing.T) {
	const file = "../docs/reference/metrics.md"
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(metricsPageHead, "~", "`"))
	for _, m := range scrapeAllMetrics(t) {
		fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", m.name, m.kind, strings.Join(m.labels, ", "), m.help)
	}
	page.WriteString("\n<!-- Generated from rest/metrics.go: go test ./rest -run TestMetricsPage -update -->\n")

	// The tests inside package rest define the flag.
	if flag.Lookup("update").Value.String() == "true" {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(page.String(), string(got)); diff != "" {
		t.Errorf("metrics.md is stale, run go test ./rest -run TestMetricsPage -update (-want +got):\n%s", diff)
	}
}

// Some metrics are sent only in certain states. The source shows whether the scrape missed one.
func TestMetricsPageDescribesEveryMetric(t *testing.T) {
	source, err := os.ReadFile("metrics.go")
	if err != nil {
		t.Fatal(err)
	}
	var want, got []string
	for _, match := range regexp.MustCompile(`"((?:patroni|tanist)_[a-z_]+)"`).FindAllSubmatch(source, -1) {
		want = append(want, string(match[1]))
	}
	slices.Sort(want)
	for _, m := range scrapeAllMetrics(t) {
		if m.help != "" {
			got = append(got, m.name)
		}
	}
	if diff := cmp.Diff(slices.Compact(want), got); diff != "" || len(got) == 0 {
		t.Errorf("each metric needs a sample and a description (-in the source +described):\n%s", diff)
	}
}
