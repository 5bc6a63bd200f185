package rest_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/monitoring"
)

var (
	metricName = regexp.MustCompile(`\b(?:patroni|tanist)[_:][\w:]+`)
	labelList  = regexp.MustCompile(`\b(?:by|on|ignoring) \(([^)]*)\)`)
	labelUse   = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"|\$labels\.(\w+)|\{\{(\w+)\}\}`)
	kindMatch  = regexp.MustCompile(`\bkind(?:=|!=|=~|!~)"([^"]*)"`)
)

// A query for a metric, label or kind that does not exist is valid, and never has a result.
func TestMonitoringUsesWhatExists(t *testing.T) {
	labelsOf := map[string][]string{}
	for _, m := range scrapeAllMetrics(t) {
		labelsOf[m.name] = m.labels
	}
	texts := map[string]string{}
	for _, r := range monitoring.Rules(t) {
		if r.Record != "" {
			labelsOf[r.Record] = nil
		}
		texts[r.Alert+r.Record] = r.Expr + r.Annotations.Summary
	}
	for i, q := range monitoring.Queries(t) {
		texts[fmt.Sprint(q.Panel, " #", i)] = q.Expr + q.Legend
	}
	for where, text := range texts {
		metrics, known := metricName.FindAllString(text, -1), []string{"`scope`", "`name`", "`job`", "`instance`"}
		if len(metrics) == 0 {
			t.Errorf("%s uses no metric", where)
		}
		for _, name := range metrics {
			labels, exists := labelsOf[name]
			if known = append(known, labels...); !exists {
				t.Errorf("%s: there is no metric %s", where, name)
			}
		}
		for _, label := range labelsIn(text) {
			if !slices.Contains(known, "`"+label+"`") {
				t.Errorf("%s: none of its metrics has the label %s", where, label)
			}
		}
		for _, match := range kindMatch.FindAllStringSubmatch(text, -1) {
			for kind := range strings.SplitSeq(match[1], "|") {
				if _, exists := finding.Lookup(finding.Kind(kind)); !exists {
					t.Errorf("%s: there is no finding of the kind %s", where, kind)
				}
			}
		}
	}
}

// labelsIn lists the labels that a query, a legend or a summary names.
func labelsIn(text string) (labels []string) {
	for _, match := range labelList.FindAllStringSubmatch(text, -1) {
		labels = append(labels, strings.Split(match[1], ", ")...)
	}
	for _, match := range labelUse.FindAllStringSubmatch(text, -1) {
		labels = append(labels, match[1]+match[2]+match[3])
	}
	return labels
}

// promtool runs the cases in `make test-monitoring`.
func TestEachAlertHasARemedyAndACase(t *testing.T) {
	cases, err := os.ReadFile("../e2e/testdata/alerts_test.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range monitoring.Rules(t) {
		if r.Alert == "" {
			continue
		}
		if r.Annotations.Summary == "" || r.Annotations.Remedy == "" || r.Labels.Severity == "" {
			t.Errorf("%s lacks a summary, a remedy or a severity", r.Alert)
		}
		if !strings.Contains(string(cases), `labels: 'ALERTS{alertname="`+r.Alert+`"`) {
			t.Errorf("%s fires in no case of alerts_test.yml", r.Alert)
		}
	}
}

func TestAlertsPageIsCurrent(t *testing.T) {
	const (
		file  = "../docs/reference/monitoring.md"
		begin = "| alert | severity | after | what it means | what to do |\n| --- | --- | --- | --- | --- |\n"
		end   = "\n<!-- The table is generated"
	)
	placeholders := strings.NewReplacer(
		"{{ $labels.scope }}", "CLUSTER", "{{ $labels.name }}", "NAME", "{{ $labels.kind }}", "KIND",
		"{{ $labels.instance }}", "ADDRESS", "{{ $labels.use }}", "USE",
		"{{ with $labels.member }} about {{ . }}{{ end }}", "")
	var want strings.Builder
	for _, r := range monitoring.Rules(t) {
		if r.Alert != "" {
			fmt.Fprintf(&want, "| `%s` | %s | %s | %s | %s |\n",
				r.Alert, r.Labels.Severity, r.For, placeholders.Replace(r.Annotations.Summary), r.Annotations.Remedy)
		}
	}
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, _ := strings.Cut(string(page), begin)
	got, tail, found := strings.Cut(rest, end)
	if !found || strings.Contains(want.String(), "{{") {
		t.Fatalf("the page has no table of alerts, or a summary has an unknown template:\n%s", &want)
	}
	if flag.Lookup("update").Value.String() == "true" {
		if err := os.WriteFile(file, []byte(head+begin+want.String()+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(want.String(), got); diff != "" {
		t.Errorf("monitoring.md is stale, run go test ./rest -run TestAlertsPage -update (-want +got):\n%s", diff)
	}
}
