package rest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/ha"
)

// The output equals what Prometheus' own client wrote for the same metrics.
func TestMetricsMatchPrometheusClient(t *testing.T) {
	w := send(handlerFor(t, with(primary(), func(st *ha.Status) {
		st.RuleCounts = map[ha.RuleID]uint64{
			"vacant.behind": 1234567890123, "a \"rule\" \\ of\ntwo lines, {ä}": 2, "leader.idle": 1e6,
		}
	})), "GET", "/metrics", "")
	if got := w.Header().Get("Content-Type"); got != "text/plain; version=0.0.4; charset=utf-8" {
		t.Errorf("content type %q", got)
	}
	want, err := os.ReadFile("testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	name := regexp.MustCompile(`\b(patroni|tanist)_\w+`)
	for line := range strings.Lines(w.Body.String()) {
		if strings.Contains(string(want), "# TYPE "+name.FindString(line)+" ") { // others are newer than the file
			got.WriteString(line)
		}
	}
	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}
