package ha

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/version"
)

// Difference is an entry at which a replay differs from the record.
type Difference struct {
	Entry   int // index in the record
	At      time.Time
	Event   string // what was folded: "Loaded"
	What    string // what differs: "rule", "sentence" or "requests"
	Was, Is string // as recorded, as recomputed
	// Passed are the rules that were skipped by the recomputed decision, and why: the one that has
	// decided in the record is among them, or comes after them.
	Passed []Skipped
}

// String describes the difference in one line.
func (d Difference) String() string {
	return fmt.Sprintf("entry %d, %s, %s: %s was %q and is %q",
		d.Entry, d.At.Format(time.RFC3339Nano), d.Event, d.What, d.Was, d.Is)
}

// Replay feeds the events of a flight record to a fresh machine with the rules of this release, and
// returns where its decisions differ from the recorded ones. An empty result means that this
// release decides the same on the same input. Releases may word a decision differently, so in the
// record of another release, sentences are not compared.
//
// A replay begins at an entry with a Start, and begins again at each following one. Entries before
// the first are skipped. So are those between a difference and the next Start: the machine would
// get results of requests that it never made.
func Replay(entries []RecordEntry) []Difference { return ReplayWith(StandardRules(), entries) }

// ReplayWith is Replay with another rulebook, to see what that would have decided.
func ReplayWith(rules *Rulebook, entries []RecordEntry) []Difference {
	var differences []Difference
	var m *Machine // nil: waiting for an entry with a Start
	for i, e := range entries {
		if e.Start != nil {
			m = &Machine{rules: rules, counts: map[RuleID]uint64{}, view: *e.Start.View.state(), nextID: e.Start.NextID}
			m.outage = e.Start.Outage
		}
		if m == nil {
			continue
		}
		began, _ := m.Step(e.At, e.Event)
		again := m.Entry(e.At, e.Event, began, nil)
		if what, was, is := compareEntries(e, again, isOtherRelease(m.view.Self.Release)); what != "" {
			differences = append(differences, Difference{
				Entry:  i,
				At:     e.At,
				Event:  typeName(e.Event),
				What:   what,
				Was:    was,
				Is:     is,
				Passed: m.Decision().Trace,
			})
			m = nil
		}
	}
	return differences
}

// isOtherRelease reports whether release is a version number, and not ours.
func isOtherRelease(release string) bool {
	return strings.Contains(release, ".") && release != version.Release
}

func compareEntries(was, is RecordEntry, ignoresWording bool) (what, a, b string) {
	switch {
	case was.Rule != is.Rule:
		return "rule", string(was.Rule) + ": " + was.Text, string(is.Rule) + ": " + is.Text
	case was.Text != is.Text && !ignoresWording:
		return "sentence", was.Text, is.Text
	}
	if a, b := requestNames(was.Began), requestNames(is.Began); a != b {
		return "requests", a, b
	}
	for i := range was.Began {
		a, b := requestText(was.Began[i]), requestText(is.Began[i])
		if a != b && (!ignoresWording || withoutSentences(a) != withoutSentences(b)) {
			return "requests", a, b
		}
	}
	return "", "", ""
}

var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// withoutSentences empties those strings of a JSON text that have more than one word.
func withoutSentences(text string) string {
	text = strings.ReplaceAll(text, `,"tanist_switchover":true`, "") // before 0.7.0, a sentence said that
	return jsonString.ReplaceAllStringFunc(text, func(s string) string {
		if strings.Contains(s, " ") {
			return `""`
		}
		return s
	})
}

// requestNames lists requests, for a first comparison that people can read.
func requestNames(requests []Request) string {
	var names []string
	for _, r := range requests {
		names = append(names, fmt.Sprintf("%d %s", r.ID, r.Action.Name()))
	}
	return strings.Join(names, ", ")
}

// requestText is a request in full. As JSON, numbers of tags compare equal whether they came from a
// file, the store or a record.
func requestText(r Request) string {
	raw, err := json.Marshal(r)
	if err != nil {
		return fmt.Sprintf("%d %s (%v)", r.ID, r.Action.Name(), err)
	}
	return string(raw)
}

func typeName(e Event) string { return strings.TrimPrefix(fmt.Sprintf("%T", e), "state.") }
