package check

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// ack is one acknowledged commit.
type ack struct {
	line           int // of the log
	writer         int
	row            int64
	server         string
	timeline       int
	sent, answered int64
	isMissing      bool // a snapshot lacked the row
	isAsynchronous bool // replication was asynchronous
}

// history is the content of a log.
type history struct {
	acks             []ack
	lost             []ack
	snapshots        int // how often all rows were read
	lostAsynchronous int // rows lost under asynchronous replication
	unchecked        int // rows acknowledged after the last snapshot
}

// rowRange is a range of rows that all exist.
type rowRange struct{ from, to int64 }

func readHistory(name string) (*history, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return parseHistory(f)
}

func parseHistory(r io.Reader) (*history, error) {
	h := &history{}
	var present map[int][]rowRange // nil outside a snapshot
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 64<<20)
	for n := 1; lines.Scan(); n++ {
		what, rest, _ := strings.Cut(lines.Text(), " ")
		var err error
		switch {
		case what == "" || what == "#":
		case what == "ack" && present == nil:
			a := ack{line: n}
			_, err = fmt.Sscanf(rest, "%d %d %s %d %d %d",
				&a.writer, &a.row, &a.server, &a.timeline, &a.sent, &a.answered)
			h.acks = append(h.acks, a)
			h.unchecked++
		case what == "asynchronous":
			for i := range h.acks {
				h.acks[i].isAsynchronous = true
			}
		case what == "rows" && present == nil:
			present = map[int][]rowRange{}
		case what == "have" && present != nil:
			err = parseRowRanges(present, rest)
		case what == "end" && present != nil:
			h.checkSnapshot(present)
			present = nil
		default:
			err = fmt.Errorf("%q does not belong here", what)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
	}
	return h, lines.Err() // a snapshot without an end was interrupted, and is ignored
}

func parseRowRanges(present map[int][]rowRange, text string) error {
	words := strings.Fields(text)
	var writer int
	if len(words) == 0 {
		return fmt.Errorf("whose rows?")
	}
	if _, err := fmt.Sscanf(words[0], "%d", &writer); err != nil {
		return err
	}
	for _, w := range words[1:] {
		var s rowRange
		if _, err := fmt.Sscanf(w, "%d-%d", &s.from, &s.to); err != nil {
			return fmt.Errorf("read %q: %w", w, err)
		}
		present[writer] = append(present[writer], s)
	}
	slices.SortFunc(present[writer], func(a, b rowRange) int { return cmp.Compare(a.from, b.from) })
	return nil
}

// checkSnapshot compares all acknowledgements so far with the rows that exist. Each lost row counts
// once.
func (h *history) checkSnapshot(present map[int][]rowRange) {
	for i := range h.acks {
		a := &h.acks[i]
		if a.isMissing || containsRow(present[a.writer], a.row) {
			continue
		}
		a.isMissing = true
		if a.isAsynchronous {
			h.lostAsynchronous++
		} else {
			h.lost = append(h.lost, *a)
		}
	}
	h.snapshots++
	h.unchecked = 0
}

func containsRow(rows []rowRange, row int64) bool {
	i, exact := slices.BinarySearchFunc(rows, row, func(s rowRange, row int64) int { return cmp.Compare(s.from, row) })
	return exact || i > 0 && rows[i-1].to >= row
}

// firstAckByTimeline returns the first acknowledgement on each timeline.
func (h *history) firstAckByTimeline() map[int]ack {
	first := map[int]ack{}
	for _, a := range h.acks {
		if f, ok := first[a.timeline]; !ok || a.answered < f.answered {
			first[a.timeline] = a
		}
	}
	return first
}

func (h *history) countServers() int {
	all := map[string]bool{}
	for _, a := range h.acks {
		all[a.server] = true
	}
	return len(all)
}

// splitBrainAcks lists the acknowledgements that prove that a second server was writable.
func (h *history) splitBrainAcks() (late []ack) {
	first := h.firstAckByTimeline()
	for _, a := range h.acks {
		second := first[a.timeline].server != a.server
		for timeline, f := range first {
			second = second || timeline > a.timeline && f.answered < a.sent
		}
		if second {
			late = append(late, a)
		}
	}
	return late
}
