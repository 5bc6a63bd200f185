package rules

import (
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// unarchived says which of our WAL the archive lacks, for now or for good; "": none, as far as
// known.
func unarchived(v *state.View) string {
	var parts []string
	if p := v.Local.ArchiveProblem; p != "" {
		parts = append(parts, p)
	}
	switch o := &v.Local.Obs; {
	case o.KeptAside != "":
		parts = append(parts, o.KeptAside)
	case o.Unarchived > 0 && v.FollowsArchiveOnly() && !v.StandbysArchive():
		parts = append(parts, fmt.Sprintf("%d WAL files at the end of its timeline are only in its pg_wal "+
			"(hint: its log says why; archive them by hand)", o.Unarchived))
	}
	return strings.Join(parts, "; ")
}
