package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// measureTimeout bounds the walk through all kept directories, which may have millions of files.
const measureTimeout = 2 * time.Second

// checkKept reports the directories that the agent keeps beside the data. There is no check if it
// keeps none.
func (m *Member) checkKept(ctx context.Context, member string) []Check {
	return m.onFiles(ctx, readsKept, []Name{KeptDirectories}, func() []Check {
		var findings []finding.Finding
		deadline := time.Now().Add(measureTimeout)
		for _, k := range m.Server.Kept() {
			f := finding.Newf(finding.DirectoryKept, member, "%s keeps %s in %s: %s", member, k.What,
				strings.Join(k.Paths, " and "), measure(k.Paths, deadline))
			if f.Remedy = k.Remedy; k.IsInTheWay {
				f.Severity = finding.Warning
			}
			findings = append(findings, f)
		}
		if len(findings) == 0 {
			return nil
		}
		return []Check{Check{Name: KeptDirectories, Member: member}.judged("", findings...)}
	})
}

// measure says how much space the deletion of folders would free.
func measure(folders []string, deadline time.Time) string {
	var size int64
	bound := ""
	for _, folder := range folders {
		_ = filepath.WalkDir(folder, func(_ string, e fs.DirEntry, err error) error { // it returns no error
			if time.Now().After(deadline) {
				bound = "at least "
				return fs.SkipAll
			}
			if err == nil {
				if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
					size += unsharedSize(info)
				}
			}
			return nil
		})
	}
	return bound + formatSize(uint64(size)+1<<20-1)
}

func formatSize(bytes uint64) string {
	if bytes >= 10<<30 {
		return fmt.Sprintf("%d GB", bytes>>30)
	}
	return fmt.Sprintf("%d MB", bytes>>20)
}
