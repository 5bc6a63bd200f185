package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/internal/log/printable"
)

// printFindings writes two lines for each finding: what is wrong, and what to do.
func printFindings(w io.Writer, indent string, all []finding.Finding) {
	for _, f := range all {
		message, about := f.Message, string(f.Kind)
		if f.Member != "" && !hasWord(message, f.Member) {
			message = f.Member + ": " + message
		}
		if !f.Since.IsZero() {
			about += ", since " + isotime.Seconds(f.Since)
		}
		fmt.Fprintln(w, indent+printable.Line(fmt.Sprintf("%s: %s [%s]", severityLabel(f.Severity), message, about)))
		if f.Remedy != "" {
			fmt.Fprintln(w, indent+"  Remedy: "+printable.Line(f.Remedy))
		}
	}
}

func severityLabel(s finding.Severity) string {
	switch s {
	case finding.Info:
		return "Notice"
	case finding.Critical:
		return "Critical"
	default:
		return "Warning"
	}
}

func hasWord(text, word string) bool {
	return slices.Contains(strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(" ,:;", c) }), word)
}

func isMember(c dcs.Cluster, name string) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
}
