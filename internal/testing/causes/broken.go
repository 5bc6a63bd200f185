package causes

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
)

//go:embed broken.md
var brokenTable string

// Broken is one row of the table of broken set-ups.
type Broken struct {
	Name     string
	Kind     finding.Kind
	Severity finding.Severity // the least
	Says     string           // a part of the message
}

// BrokenSetups reads the table.
func BrokenSetups() (all []Broken) {
	for line := range strings.Lines(brokenTable) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if len(cells) == 6 && cells[0] != "set-up" && cells[0] != "---" {
			all = append(all, Broken{cells[0], finding.Kind(cells[3]), finding.Severity(cells[4]), cells[5]})
		}
	}
	return all
}

// NamedIn returns the finding that names the cause, if there is one.
func (b Broken) NamedIn(findings []finding.Finding) (finding.Finding, bool) {
	i := slices.IndexFunc(findings, func(f finding.Finding) bool {
		return f.Kind == b.Kind && f.Severity.Compare(b.Severity) >= 0 && strings.Contains(f.Message, b.Says)
	})
	if i < 0 {
		return finding.Finding{}, false
	}
	return findings[i], true
}
