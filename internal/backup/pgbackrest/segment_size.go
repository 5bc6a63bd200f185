package pgbackrest

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// The repository has no record of the size of a segment. The name of a segment and an LSN in it
// show the size, except for the first segment of each 4 GB, which has the same name with all sizes.

// allSegmentSizes begins with the usual size, and otherwise prefers the smaller of two. A guess
// that is too large puts the end of the archive where no replay can get.
var allSegmentSizes = []int{
	16 << 20, 32 << 20, 64 << 20, 128 << 20, 256 << 20, 512 << 20, 1 << 30, 1 << 20, 2 << 20, 4 << 20, 8 << 20,
}

// narrow returns the sizes that fit. It ignores evidence that no size fits.
func narrow(sizes []int, fits func(size int) bool) []int {
	if left := slices.DeleteFunc(slices.Clone(sizes), func(size int) bool { return !fits(size) }); len(left) > 0 {
		return left
	}
	return sizes
}

// segmentSizes returns those that the backup may have, the preferred one first.
func (b Backup) segmentSizes() []int {
	if b.sizes != nil {
		return b.sizes
	}
	holds := func(name, position string) func(int) bool {
		lsn, _ := postgres.ParseLSN(position) // without it, no size fits
		return func(size int) bool {
			_, start, err := postgres.ParseWALFileName(name, size)
			return err == nil && start <= lsn && lsn <= start+postgres.LSN(size)
		}
	}
	return narrow(narrow(allSegmentSizes, holds(b.Archive.Start, b.LSN.Start)), holds(b.Archive.Stop, b.LSN.Stop))
}

func (b Backup) segmentSize() int { return b.segmentSizes()[0] }

// shareSegmentSizes lets the other backups of a system decide what a backup leaves open. Its own
// evidence comes first, because pg_resetwal can change the size.
func (i Info) shareSegmentSizes() {
	for n, b := range i.Backup {
		sizes := b.segmentSizes()
		for _, other := range slices.Backward(i.Backup) {
			if len(sizes) > 1 && i.databaseOf(other.Database).SystemID == i.databaseOf(b.Database).SystemID {
				sizes = narrow(sizes, func(size int) bool { return slices.Contains(other.segmentSizes(), size) })
			}
		}
		i.Backup[n].sizes = sizes
	}
}

// likeliestRoute takes the size with which the archive has the fewest gaps, from the beginning of b
// to end, so that no gap is reported that only a wrong guess has made.
func (a *archive) likeliestRoute(
	ctx context.Context, t timeline, b Backup, end func(route) postgres.LSN,
) (route, error) {
	best, fewest := route{t, postgres.LSN(b.segmentSize())}, math.MaxInt
	if len(b.segmentSizes()) == 1 {
		return best, nil
	}
	for _, size := range b.segmentSizes() {
		r := route{t, postgres.LSN(size)}
		to := end(r)
		gaps, err := a.gaps(ctx, r, max(r.startOf(b.Archive.Start), to-min(to, checkedWAL)), to)
		if err != nil {
			return best, err
		}
		if len(gaps) < fewest && a.fits(r) {
			best, fewest = r, len(gaps)
		}
	}
	return best, nil
}

// fits reports whether each listed segment can exist with the size of r. A size may have no such
// name, or put a segment of the timeline before the timeline began.
func (a *archive) fits(r route) bool {
	for name := range a.files {
		number, start, err := postgres.ParseWALFileName(strings.TrimSuffix(name, partialSuffix), int(r.size))
		if err != nil || number == r.number && timelineOf(r.nameAt(start)) != number {
			return false
		}
	}
	return true
}
