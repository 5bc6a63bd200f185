// Package sizing chooses the memory parameters of a new cluster. All sizes are in bytes.
package sizing

import (
	"errors"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// SharedBuffers is the one parameter whose memory the server reserves at its start.
const SharedBuffers = "shared_buffers"

const (
	mb, gb         = 1 << 20, 1 << 30
	defaultBuffers = 128 * mb
	// Larger buffers lengthen the checkpoints and the cache warming of a switchover.
	maxBuffers = 8 * gb
	// Threshold is the memory below which PostgreSQL's defaults will do.
	Threshold = 2 * gb
)

// Parameters are values by name.
type Parameters map[string]string

// For returns the parameters for a host with that much memory.
func For(memory int64) Parameters {
	return Parameters{
		SharedBuffers:          Format(min(max(memory/4, defaultBuffers), maxBuffers)),
		"effective_cache_size": Format(max(memory/2, defaultBuffers)),
		"maintenance_work_mem": Format(min(max(memory/32, 64*mb), gb)),
	}
}

func (p Parameters) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(p)) {
		all = append(all, name+"="+p[name])
	}
	return strings.Join(all, ", ")
}

// Needed is the memory that a host should have for that shared_buffers. It is 0 if any will do.
func Needed(sharedBuffers string) int64 {
	const page = 8 << 10
	if pages, ok := postgres.ParseInt(sharedBuffers, "8kB"); ok && pages*page > defaultBuffers {
		return (2*pages*page + mb - 1) / mb * mb
	}
	return 0
}

// Format writes a size as PostgreSQL does, in whole megabytes.
func Format(size int64) string {
	return postgres.ShowGUC("integer", "MB", strconv.FormatInt(size/mb, 10))
}

var sizePattern = regexp.MustCompile(`^0*([\d.]+) ?([MGT])I?B?$`)

// Parse reads a size as PostgreSQL, systemd or Kubernetes write it: 4GB, 4G or 4Gi.
func Parse(text string) (int64, error) {
	if m := sizePattern.FindStringSubmatch(strings.ToUpper(text)); m != nil {
		if n, ok := postgres.ParseInt(m[1]+m[2]+"B", "MB"); ok && n > 0 && n <= math.MaxInt32 {
			return n * mb, nil
		}
	}
	return 0, errors.New("write a size with its unit, such as 512MB or 4GB")
}
