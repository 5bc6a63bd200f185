//go:build linux

package figures

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestTablesOfAnInterruptedRun: finished parts are shown and not run again, and nothing stands in
// for the others.
func TestTablesOfAnInterruptedRun(t *testing.T) {
	o, err := parseOptions([]string{"-patroni", "DIR", "-rounds", "10", "-dir", t.TempDir()}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"ratios-tanist-etcd-10.jsonl": `{"case":"stop","repetition":1,"write_outage_s":0.25}
			{"case":"stop","repetition":1,"side":"postgresql","write_outage_s":0.125}`,
		"outages-patroni-etcd-5.jsonl": `{"case":"stop","side":"patroni","write_outage_s":2}
			{"case":"stop","side":"patroni","write_outage_s":4}
			{"case":"stop","side":"patroni","write_outage_s":240,"failed":"no leader"}`,
		"steady-patroni-consul-2m0s.jsonl": `{"store":"consul","patroni":true,"writer":true,"steady":true,
			"resident_mb":50,"anonymous_mb":30,"cpu_s":0.5}`,
		"ratios-tanist-etcd-sync-10.jsonl.unfinished": `{"case":"stop","write_outage_s":1}`,
	} {
		if err := os.WriteFile(filepath.Join(o.dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	all, err := o.readResults()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"cleanly | asynchronous | 0.12 s | 0.25 s | 2.00 | 3.0 s (2.0 to 4.0); 1 of 3 rounds failed |",
		"cleanly | synchronous | not measured | not measured | not measured | not measured |",
		"| Patroni, Consul | 50 MB | 30 MB | not measured | 0.500 s |",
	} {
		if got := all.tables(); !strings.Contains(got, want) {
			t.Errorf("missing: %s\n%s", want, got)
		}
	}
	names := o.plan().names()
	if due := (&runner{options: o}).due(o.plan().all()); len(due) != len(names)-3 {
		t.Errorf("%d of %d parts are due, and 3 have finished", len(due), len(names))
	}
	if len(slices.Compact(slices.Sorted(slices.Values(names)))) != len(names) {
		t.Errorf("two parts have the same name: %v", names)
	}
}
