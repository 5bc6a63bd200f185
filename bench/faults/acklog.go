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

// ackLog is where the clients of one cluster write down each answer as it comes, for the program
// check, which says what the lines mean. nil: nobody wants it.
type ackLog struct {
	file *os.File
	err  error // the first one
}

// openAckLog makes the log of a cluster whose first round is this one. What an interrupted run left
// of the same round is of no use.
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

// line writes one, at once: the program may be killed.
func (l *ackLog) line(format string, args ...any) {
	if l == nil || l.err != nil {
		return
	}
	_, l.err = fmt.Fprintf(l.file, format+"\n", args...)
}

func (l *ackLog) ack(a writers.Ack, server string) {
	l.line("ack %d %d %s %d %d %d", a.Writer, a.N, server, a.Timeline, a.Sent, a.Got)
}

// rows writes down what a server has.
func (l *ackLog) rows(server string, present map[writers.Row]bool) {
	l.line("rows %s", server)
	rows := slices.SortedFunc(maps.Keys(present), func(a, b writers.Row) int { return cmp.Or(cmp.Compare(a.Writer, b.Writer), cmp.Compare(a.N, b.N)) })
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
		l.line("have %d%s", writer, &text)
	}
	l.line("end")
}

// Close tells whether all could be written.
func (l *ackLog) Close() error {
	if l == nil {
		return nil
	}
	return errors.Join(l.err, l.file.Close())
}
