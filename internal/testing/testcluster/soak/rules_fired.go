//go:build linux

package soak

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
)

// Only a replay of the flight records finds every rule that has fired. The log leaves out routine
// decisions, an entry of the record names only the last rule of a chain, and the metrics die with
// their agent. The records are not on the hosts' disks, so a power cut takes nothing from them.

const flightFile = "flight.log"

// noteFiredRules adds to the round what the agents have decided since the last call.
func (c *cluster) noteFiredRules() error {
	if c.flights == nil {
		c.flights = make([]flightReader, len(c.machines))
	}
	for i, m := range c.machines {
		fired, differences, err := c.flights[i].readFired(filepath.Join(m.Dir, flightFile))
		if err != nil {
			return fmt.Errorf("read the flight record of %s: %w", m.Name, err)
		}
		for _, d := range differences { // as with the binaries of another release
			c.logf("some rules of %s are not counted, because its record does not replay: %.400s", m.Name, d)
			c.round.count("gap in the count of rules")
		}
		c.round.rules = slices.Compact(slices.Sorted(slices.Values(append(c.round.rules, fired...))))
	}
	return nil
}

// flightReader follows a flight record as it grows.
type flightReader struct {
	file   fs.FileInfo // tells a rotation
	offset int64
	// segment is what has been read since the last checkpoint, from which the next replay begins.
	segment []ha.RecordEntry
}

// readFired returns the rules of the new entries, and where their replay differs from the record.
func (r *flightReader) readFired(path string) (fired []ha.RuleID, differences []ha.Difference, err error) {
	text, err := r.readLines(path)
	if err != nil {
		return nil, nil, err
	}
	fresh, _, err := flight.Read(bytes.NewReader(text)) // a killed agent may leave a broken line
	if err != nil || len(fresh) == 0 {
		return nil, nil, err
	}
	entries := append(r.segment, fresh...)
	for i, e := range entries {
		if e.Start != nil {
			r.segment = entries[i:]
		}
	}
	decisions, differences := replayDecisions(entries)
	differences = slices.DeleteFunc(differences, func(d ha.Difference) bool { return d.At.Before(fresh[0].At) })
	rules := map[ha.RuleID]bool{}
	for _, d := range decisions {
		isWrong := slices.ContainsFunc(differences, func(x ha.Difference) bool { return x.At.Equal(d.at) })
		if !d.at.Before(fresh[0].At) && !isWrong {
			rules[d.rule] = true
		}
	}
	for _, e := range fresh { // these are certain, also where the replay differs
		rules[e.Rule] = true
	}
	return slices.Sorted(maps.Keys(rules)), differences, nil
}

// readLines returns the whole lines that are new. After a rotation it first finishes the old file,
// which the agent has renamed.
func (r *flightReader) readLines(path string) (text []byte, err error) {
	for _, name := range []string{path + ".1", path} {
		f, err := os.Open(name)
		if errors.Is(err, fs.ErrNotExist) { // no agent has run on the host, or none has rotated
			continue
		} else if err != nil {
			return nil, err
		}
		more, err := r.readOn(f, name == path)
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		text = append(text, more...)
	}
	return text, nil
}

func (r *flightReader) readOn(f *os.File, isCurrent bool) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if r.file == nil || !os.SameFile(r.file, info) {
		if !isCurrent {
			return nil, nil
		}
		r.file, r.offset = info, 0
	}
	text, err := io.ReadAll(io.NewSectionReader(f, r.offset, info.Size()-r.offset))
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	r.offset += int64(len(text))
	return text, err
}

type decision struct {
	at   time.Time
	rule ha.RuleID
}

// replayDecisions returns each decision of a replay. A rulebook stops at the rule that decides, so
// that is the last one that it checks before it begins again with its first section.
func replayDecisions(entries []ha.RecordEntry) (decisions []decision, differences []ha.Difference) {
	// The gate before the leader key calls checks too, but takes the first rule of each name. It
	// finds those in this section, which never applies, and so its calls are not noted.
	first := ha.Section{Name: "first", Paused: func(ha.RuleID) bool { return false }}
	first.Applies = func(now time.Time, _ *ha.View) (bool, string) {
		decisions = append(decisions, decision{at: now})
		return false, ""
	}
	book := ha.StandardRules()
	for _, s := range book.Sections {
		first.Rules = append(first.Rules, s.Rules...)
		for i, r := range s.Rules {
			s.Rules[i].Check = func(now time.Time, v *ha.View) ha.Verdict {
				decisions[len(decisions)-1].rule = r.ID
				return r.Check(now, v)
			}
		}
	}
	last := ha.Section{Name: "last", Paused: first.Paused, Applies: func(time.Time, *ha.View) (bool, string) {
		decisions = decisions[:len(decisions)-1] // no rule has applied
		return false, ""
	}}
	book.Sections = slices.Concat([]ha.Section{first}, book.Sections, []ha.Section{last})
	differences = ha.ReplayWith(book, entries)
	return decisions, differences
}
