//go:build linux

package doctor

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
)

type keepingServer struct {
	inspection.Server
	kept []inspection.Kept
}

func (s keepingServer) Kept() []inspection.Kept { return s.kept }

// The old directory of an upgrade shares the files of the tables with the new one.
func TestKeptDirectoryHasSizeAndRemedy(t *testing.T) {
	old, live := t.TempDir(), t.TempDir()
	megabyte := strings.Repeat("x", 1<<20)
	writeTree(t, old, "", map[string]string{"base/catalog": megabyte + megabyte, "base/table": megabyte})
	if err := os.Link(old+"/base/table", live+"/table"); err != nil {
		t.Fatal(err)
	}
	m := &Member{Server: keepingServer{}}
	if got := m.checkKept(t.Context(), "a"); got != nil {
		t.Errorf("without directories: %+v", got)
	}
	m.Server = keepingServer{kept: []inspection.Kept{{Paths: []string{old}, What: "old data", Remedy: "finish"}}}
	f := m.checkKept(t.Context(), "a")[0].Findings[0]
	if f.Message != "a keeps old data in "+old+": 2 MB" || f.Remedy != "finish" || f.Severity != finding.Info {
		t.Errorf("got %+v", f)
	}
	if got := measure([]string{old}, time.Time{}); got != "at least 0 MB" {
		t.Errorf("without time: %s", got)
	}
}
