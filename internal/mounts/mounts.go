// Package mounts finds data directories whose volume is not mounted.
//
// A data directory whose volume is not mounted yet looks like that of a new member, which would
// clone the primary onto the root disk. The unit waits only for the default locations, so the
// agent checks the configured directories itself.
package mounts

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/files"
)

// Tables are two files in the format of fstab(5).
type Tables struct{ configured, mounted string }

// System has this host's tables.
var System = Tables{configured: "/etc/fstab", mounted: "/proc/self/mounts"}

// Await returns when none of dirs is waiting for its volume, or ctx ends.
func (m Tables) Await(ctx context.Context, log *slog.Logger, dirs ...string) error {
	for _, dir := range dirs {
		var logged time.Time
		for volume := m.Missing(dir); volume != ""; volume = m.Missing(dir) {
			if time.Since(logged) >= time.Minute {
				logged = time.Now()
				log.Warn("waiting for the volume of a data directory to be mounted", "volume", volume, "data_dir", dir,
					"hint", "mount the volume, or remove it from "+m.configured)
			}
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(time.Second):
			}
		}
	}
	return nil
}

// Missing returns a mount point at or above dir that is configured but not mounted, or "". A
// directory with data never waits: its entry in fstab may be obsolete.
func (m Tables) Missing(dir string) string {
	if files, err := os.ReadDir(dir); dir == "" || len(files) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	mounted := mountPoints(m.mounted)
	if len(mounted) == 0 { // unknown
		return ""
	}
	for _, point := range mountPoints(m.configured) {
		point = files.Resolve(point)
		if point != "/" && files.IsInside(point, files.Resolve(dir)) && !slices.Contains(mounted, point) {
			return point
		}
	}
	return ""
}

var unescapeMountPoint = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\134`, `\`).Replace

func mountPoints(table string) (points []string) {
	text, _ := os.ReadFile(table) // a container may have no fstab
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 1 && !strings.HasPrefix(f[0], "#") && filepath.IsAbs(f[1]) {
			points = append(points, filepath.Clean(unescapeMountPoint(f[1])))
		}
	}
	return points
}
