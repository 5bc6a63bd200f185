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

// ack is one answer to a client.
type ack struct {
	line             int // of the log
	writer           int
	row              int64
	server           string
	timeline         int
	sent, answered   int64
	found, forgotten bool // it was missing in a look; replication was asynchronous
}

// history is what a log tells.
type history struct {
	acks    []ack
	lost    []ack
	looks   int // at all rows
	excused int // lost, and asynchronous
	unread  int // acknowledged after the last look
}

// span is a run of rows that are all there.
type span struct{ from, to int64 }

func read(name string) (*history, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return parse(f)
}

func parse(r io.Reader) (*history, error) {
	h := &history{}
	var present map[int][]span // nil: not in a look
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 64<<20)
	for n := 1; lines.Scan(); n++ {
		what, rest, _ := strings.Cut(lines.Text(), " ")
		var err error
		switch {
		case what == "" || what == "#":
		case what == "ack" && present == nil:
			a := ack{line: n}
			_, err = fmt.Sscanf(rest, "%d %d %s %d %d %d", &a.writer, &a.row, &a.server, &a.timeline, &a.sent, &a.answered)
			h.acks = append(h.acks, a)
			h.unread++
		case what == "asynchronous":
			for i := range h.acks {
				h.acks[i].forgotten = true
			}
		case what == "rows" && present == nil:
			present = map[int][]span{}
		case what == "have" && present != nil:
			err = have(present, rest)
		case what == "end" && present != nil:
			h.look(present)
			present = nil
		default:
			err = fmt.Errorf("%q does not belong here", what)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
	}
	return h, lines.Err() // a look without an end was interrupted, and says nothing
}

func have(present map[int][]span, text string) error {
	words := strings.Fields(text)
	var writer int
	if len(words) == 0 {
		return fmt.Errorf("whose rows?")
	}
	if _, err := fmt.Sscanf(words[0], "%d", &writer); err != nil {
		return err
	}
	for _, w := range words[1:] {
		var s span
		if _, err := fmt.Sscanf(w, "%d-%d", &s.from, &s.to); err != nil {
			return fmt.Errorf("read %q: %w", w, err)
		}
		present[writer] = append(present[writer], s)
	}
	slices.SortFunc(present[writer], func(a, b span) int { return cmp.Compare(a.from, b.from) })
	return nil
}

// look compares all that was acknowledged so far with what is there. A row is lost once.
func (h *history) look(present map[int][]span) {
	for i := range h.acks {
		a := &h.acks[i]
		if a.found || there(present[a.writer], a.row) {
			continue
		}
		a.found = true
		if a.forgotten {
			h.excused++
		} else {
			h.lost = append(h.lost, *a)
		}
	}
	h.looks++
	h.unread = 0
}

func there(rows []span, row int64) bool {
	i, exact := slices.BinarySearchFunc(rows, row, func(s span, row int64) int { return cmp.Compare(s.from, row) })
	return exact || i > 0 && rows[i-1].to >= row
}

// firstOn is the first answer on each timeline.
func (h *history) firstOn() map[int]ack {
	first := map[int]ack{}
	for _, a := range h.acks {
		if f, ok := first[a.timeline]; !ok || a.answered < f.answered {
			first[a.timeline] = a
		}
	}
	return first
}

func (h *history) servers() int {
	all := map[string]bool{}
	for _, a := range h.acks {
		all[a.server] = true
	}
	return len(all)
}

// overtaken lists the answers that prove a second server at work.
func (h *history) overtaken() (late []ack) {
	first := h.firstOn()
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
