package ha

import (
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// An operator must not look for a broken disk when the agent only lacks a descriptor.
func TestFindingOfAFailedMark(t *testing.T) {
	for cause, want := range map[syscall.Errno]finding.Kind{
		syscall.EIO: finding.DiskFails, syscall.EMFILE: finding.OutOfFiles, syscall.ENFILE: finding.OutOfFiles,
	} {
		var v state.View
		v.Internal.Data.Replaced = "the data directory was rolled back"
		v.LastTask = &state.TaskResult{
			Task: postgres.Task{Kind: postgres.TaskMark}, Fault: faultOf(&fs.PathError{Op: "open", Err: cause}),
		}
		var kinds []finding.Kind
		for _, f := range report.Findings(time.Unix(1000, 0), &v) {
			if strings.Contains(f.Message, cause.Error()) {
				kinds = append(kinds, f.Kind)
			}
		}
		if !slices.Equal(kinds, []finding.Kind{want}) {
			t.Errorf("%v: %v, want %s", cause, kinds, want)
		}
	}
}
