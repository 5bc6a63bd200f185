package pgbackrest

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// route is the sequence of segments that a replay reads on its way to a timeline.
type route struct {
	timeline
	size postgres.LSN // of a segment
}

// archiveEnd is the end of the last segment of the timeline.
func (r route) archiveEnd() postgres.LSN { return r.end(int(r.size)) }

// nameAt returns the segment that begins at start. One with a timeline switch in it is read from
// the later timeline, which has a copy of its first part.
func (r route) nameAt(start postgres.LSN) string {
	number := r.number
	for _, sw := range slices.Backward(r.history) {
		if sw.LSN < start+r.size {
			break
		}
		number = sw.Parent
	}
	name, _ := postgres.WALFileName(number, start, int(r.size)) // the size is valid
	return name
}

// startOf returns where a segment begins, or 0 for another name.
func (r route) startOf(name string) postgres.LSN {
	_, start, _ := postgres.ParseWALFileName(name, int(r.size))
	return start
}

// gap is a run of segments that the archive does not have.
type gap struct{ from, to postgres.LSN }

// describe returns a clause about the gap.
func (r route) describe(g gap) string {
	if g.to == g.from+r.size {
		return "the WAL segment " + r.nameAt(g.from) + " is missing"
	}
	return "the WAL segments " + r.nameAt(g.from) + " to " + r.nameAt(g.to-r.size) + " are missing"
}

// gaps returns those between two starts of segments, in order. It needs a call for each 4 GB.
func (a *archive) gaps(ctx context.Context, r route, from, to postgres.LSN) (all []gap, _ error) {
	var folders []string
	for at := from; at < to; at += r.size {
		if name := r.nameAt(at)[:folderNameLength]; len(folders) == 0 || folders[len(folders)-1] != name {
			folders = append(folders, name)
		}
	}
	if err := a.load(ctx, folders); err != nil {
		return nil, err
	}
	for at := from; at < to; at += r.size {
		switch n := len(all) - 1; {
		case a.has(r.nameAt(at)):
		case n >= 0 && all[n].to == at:
			all[n].to += r.size
		default:
			all = append(all, gap{at, at + r.size})
		}
	}
	return all, nil
}

const (
	// interruptedTail is the most segments that a parallel archive-push is taken to complete while
	// it is writing an earlier one.
	interruptedTail = 16
	// longestUpload allows for one retry after pgBackRest's io-timeout of a minute.
	longestUpload = 2 * time.Minute
)

// isInTail reports whether a parallel archive-push can have overtaken the gap.
func (r route) isInTail(g gap) bool {
	return r.archiveEnd()-g.from <= (interruptedTail+1)*r.size
}

// isInterrupted reports whether a temporary file shows that archive-push has begun the gap's first
// segment. Only a file system shows such a file.
func (a *archive) isInterrupted(r route, g gap) bool {
	return r.isInTail(g) && a.unfinished[r.nameAt(g.from)]
}

// mayBeUploading reports whether the gap was overtaken a moment ago, on the timeline that a running
// cluster is writing. In an object store, nothing else tells an upload from a dropped segment.
func (a *archive) mayBeUploading(r route, g gap) bool {
	return r.isInTail(g) && timelineOf(r.nameAt(g.from)) == r.number &&
		time.Since(a.files[r.nameAt(g.to)]).Abs() < longestUpload
}
