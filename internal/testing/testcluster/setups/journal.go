//go:build linux

package setups

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// journalEntry is a line of a campaign's journal: a set-up that has passed, or a finding.
type journalEntry struct {
	Passed  *Script  `json:"passed,omitempty"`
	Finding *Finding `json:"finding,omitempty"`
	Seconds int      `json:"seconds"`
}

func readJournal[E journalEntry | Round](file string) ([]E, error) {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var entries []E
	for line := range bytes.Lines(text) {
		var e E
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("%s:%d: %w (hint: delete that line)", file, len(entries)+1, err)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func appendJournal[E journalEntry | Round](file string, e E) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(e), f.Close())
}
