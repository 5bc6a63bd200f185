// Package monitoring reads the alert rules and the dashboard in contrib/monitoring for tests.
package monitoring

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Folder holds the files. The path is relative to a package at the top of the module.
const Folder = "../contrib/monitoring"

// Rule is an alert or a recording rule.
type Rule struct {
	Alert, Record, Expr, For string
	Labels                   struct{ Severity string }
	Annotations              struct{ Summary, Remedy string }
}

// Rules returns the rules, in the order of their file.
func Rules(t testing.TB) (rules []Rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []Rule } }
	if err := yaml.Unmarshal(read(t, "alerts.yml"), &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	if len(rules) == 0 {
		t.Fatal("alerts.yml has no rules")
	}
	return rules
}

// Query is one query of the dashboard.
type Query struct{ Panel, Expr, Legend string }

// Queries returns the queries of all panels.
func Queries(t testing.TB) (queries []Query) {
	t.Helper()
	var file struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal(read(t, "dashboard.json"), &file); err != nil {
		t.Fatal(err)
	}
	for _, p := range file.Panels {
		if len(p.Targets) == 0 { // such as a row, which would hide its panels from the tests
			t.Fatalf("the panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			queries = append(queries, Query{p.Title, target.Expr, target.LegendFormat})
		}
	}
	if len(queries) == 0 {
		t.Fatal("dashboard.json has no queries")
	}
	return queries
}

func read(t testing.TB, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(Folder, name))
	if err != nil {
		t.Fatal(err)
	}
	return raw
}
