package pgupgrade

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strconv"
)

// What the leader sends to a standby is compressed with gzip, which also detects damage. It is a
// line of JSON with the leader's record, and then one for each entry, followed by the content if
// that is a file. pg_control comes last. Both agents have the same release.

type entryKind string

const (
	folderEntry entryKind = "folder"
	fileEntry   entryKind = "file"
	// tablespaceEntry is a link in pg_tblspc. The standby makes it lead to its own location.
	tablespaceEntry entryKind = "tablespace"
	// relationEntry stands for all forks and segments of a table or index. The standby links its
	// own. They may differ from the leader's in all that WAL does not record: hint bits, the free
	// space map, and unused pages at the end.
	relationEntry entryKind = "relation"
)

// entry is a part of the new data directory.
type entry struct {
	Kind entryKind `json:"kind"`
	Path string    `json:"path"`
	From string    `json:"from,omitempty"` // a relation's first file in the old directory
	// Size is that of a file, or the least that a relation's main fork must have.
	Size  int64 `json:"size,omitempty"`
	Zeros int64 `json:"zeros,omitempty"` // so many bytes at the end of a file are not sent
}

// relationFile matches the path of a relation's file, and captures that of its first one.
var relationFile = regexp.MustCompile(
	`^((?:base/\d+|global|pg_tblspc/\d+/PG_\d+_\d+/\d+)/\d+)(?:_fsm|_vm)?(?:\.\d+)?$`)

// isFirstFile reports whether path is the first segment of a relation's main fork.
func isFirstFile(path string) bool {
	m := relationFile.FindStringSubmatch(path)
	return m != nil && m[1] == path
}

// segment names the nth file of a fork.
func segment(first string, n int) string {
	if n == 0 {
		return first
	}
	return first + "." + strconv.Itoa(n)
}

// segmentSizes returns the sizes of a fork's files.
func segmentSizes(first string) (sizes []int64, err error) {
	for {
		info, err := os.Lstat(segment(first, len(sizes)))
		if errors.Is(err, fs.ErrNotExist) {
			return sizes, nil
		}
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, info.Size())
	}
}

func sum(sizes []int64) (total int64) {
	for _, size := range sizes {
		total += size
	}
	return total
}
