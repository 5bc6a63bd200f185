//go:build linux

package setups

// journalEntry is a line of a campaign's journal: a set-up that has passed, or a finding.
type journalEntry struct {
	Passed  *Script  `json:"passed,omitempty"`
	Finding *Finding `json:"finding,omitempty"`
	Seconds int      `json:"seconds"`
}
