//go:build linux

package faults

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// ackLog records each acknowledgement of one cluster as it arrives. Package check reads the file
// and documents its format. A nil ackLog discards everything.
type ackLog struct {
	file *os.File
	err  error // the first write error
}

// openAckLog creates the log of a cluster that starts at the given round. It overwrites the useless
// log that an interrupted run may have left for the same round.
func openAckLog(dir string, seed uint64, round int) (*ackLog, error) {
	if dir == "" {
		return nil, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f, err := os.Create(filepath.Join(dir, fmt.Sprintf("seed-%d-from-round-%03d.log", seed, round)))
	if err != nil {
		return nil, err
	}
	return &ackLog{file: f}, nil
}

// writeLine writes a line without buffering, because the process may be killed.
func (l *ackLog) writeLine(format string, args ...any) {
	if l == nil || l.err != nil {
		return
	}
	_, l.err = fmt.Fprintf(l.file, format+"\n", args...)
}

func (l *ackLog) writeAck(a writers.Ack, server string) {
	l.writeLine("ack %d %d %s %d %d %d", a.Writer, a.N, server, a.Timeline, a.Sent, a.Got)
}

// writeRows records the rows that a server has.
func (l *ackLog) writeRows(server string, present map[writers.Row]bool) {
	l.writeLine("rows %s", server)
	rows := slices.SortedFunc(maps.Keys(present), func(a, b writers.Row) int {
		return cmp.Or(cmp.Compare(a.Writer, b.Writer), cmp.Compare(a.N, b.N))
	})
	for len(rows) > 0 {
		writer := rows[0].Writer
		var text strings.Builder
		for len(rows) > 0 && rows[0].Writer == writer {
			n := 1
			for n < len(rows) && rows[n] == (writers.Row{Writer: writer, N: rows[n-1].N + 1}) {
				n++
			}
			fmt.Fprintf(&text, " %d-%d", rows[0].N, rows[n-1].N)
			rows = rows[n:]
		}
		l.writeLine("have %d%s", writer, &text)
	}
	l.writeLine("end")
}

// Close closes the file, and also returns the first write error.
func (l *ackLog) Close() error {
	if l == nil {
		return nil
	}
	return errors.Join(l.err, l.file.Close())
}
