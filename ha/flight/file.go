package flight

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Encode returns the line for e, with its newline. Unlike a line of a Recorder's file, it is exact:
// it has the secrets that the settings hold.
func Encode(e ha.RecordEntry) ([]byte, error) { return new(encoder).encodeLine(e) }

func (e *encoder) encodeLine(entry ha.RecordEntry) ([]byte, error) {
	if err := e.writeValue(reflect.ValueOf(entry)); err != nil {
		return nil, fmt.Errorf("encode an entry of the flight record: %w", err)
	}
	e.WriteByte('\n')
	return e.Bytes(), nil
}

// Decode reads one line.
func Decode(line []byte) (ha.RecordEntry, error) {
	var e ha.RecordEntry
	doc, err := parseJSON(line)
	if err == nil {
		err = decodeValue(doc, reflect.ValueOf(&e).Elem())
	}
	if err == nil && e.Event == nil {
		err = errors.New("it has no event")
	}
	if err != nil {
		return ha.RecordEntry{}, fmt.Errorf("decode an entry of the flight record: %w", err)
	}
	if e.Start != nil {
		state.ClassifyView((*state.View)(&e.Start.View))
	}
	for i := range e.Began {
		e.Began[i].Action = state.ClassifyAction(e.Began[i].Action)
	}
	return e, nil
}

// maxLineLength stops the reading of an endless file that is not a flight record.
const maxLineLength = 64 << 20

// Read returns the entries of a file, and counts the unreadable lines, which a crash may leave.
// After such a line it skips to the next checkpoint, as the entries between cannot be replayed.
func Read(r io.Reader) (entries []ha.RecordEntry, broken int, err error) {
	in := bufio.NewScanner(r)
	in.Buffer(nil, maxLineLength)
	whole := true
	for in.Scan() {
		if line := in.Bytes(); len(bytes.TrimSpace(line)) > 0 {
			e, bad := Decode(line)
			switch {
			case bad != nil:
				broken++
				whole = false
			case whole || e.Start != nil:
				entries, whole = append(entries, e), true
			}
		}
	}
	if err := in.Err(); err != nil {
		return entries, broken, fmt.Errorf("read the flight record: %w", err)
	}
	return entries, broken, nil
}
