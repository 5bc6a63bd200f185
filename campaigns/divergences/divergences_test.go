//go:build linux

package divergences

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// A run that finds all its rounds in the file starts no server, but still fails if one of them
// failed.
func TestResumeReportsEarlierFailures(t *testing.T) {
	file := filepath.Join(t.TempDir(), "results.jsonl")
	for _, r := range []result{
		{plan: newPlan(2, 0), Problem: "of another seed"},
		{
			plan:   newPlan(1, 0),
			Agent:  cost{Bytes: 8 << 20, Seconds: 3},
			Rewind: cost{Failure: "no WAL"},
			Backup: cost{Bytes: 16 << 20, Seconds: 2},
		},
		{plan: newPlan(1, 1), Problem: "n1 does not stream"},
	} {
		if err := jsonl.Append(file, r); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	err := Run(t.Context(), []string{"-n", "2", "-json", file}, &out, t.Output())
	if err == nil || !strings.Contains(err.Error(), "n1 does not stream") ||
		strings.Contains(err.Error(), "another seed") {
		t.Errorf("error: %v", err)
	}
	const want = "all 2 1 0 1 8.00 - 0.50 3.00 - 1.50"
	if !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("the table does not end with %q:\n%s", want, &out)
	}
}
