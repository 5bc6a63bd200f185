package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// gone is what the store and the members that have answered know of those whose keys are gone: of
// the named ones, or of all.
func gone(c dcs.Cluster, answers []explained, names []string) []overview.Gone {
	var others []ha.Explanation
	for _, e := range answers {
		if e.problem == "" {
			others = append(others, e.answer)
		}
	}
	return overview.GoneFrom(c, others, names...)
}

// everKnown reports whether the store or a member that has answered knows, or has known, a member
// of that name.
func everKnown(c dcs.Cluster, left []overview.Gone, name string) bool {
	return isMember(c, name) || slices.ContainsFunc(left, func(g overview.Gone) bool { return g.Name == name })
}

// printGone writes what is known of a member that is gone as a short report.
func printGone(w io.Writer, g overview.Gone, events int) {
	when := "gone"
	if g.Since != nil {
		when += " since " + g.Since.Format("2006-01-02 15:04:05-07:00")
	}
	fmt.Fprintf(w, "%s (%s): %s\n", g.Name, when, g.Sentence)
	if g.Last != nil {
		last := g.Last.Last
		fmt.Fprintf(w, "  seen last as %s, %s, on timeline %d\n", table.Title(string(last.Role)), last.State, last.Timeline)
	}
	for _, a := range g.Accounts {
		fmt.Fprintf(w, "  %s says: %s\n", a.By, a.Text)
	}
	if n := min(events, len(g.Events)); n > 0 {
		fmt.Fprintln(w, "  changes of leader:")
		for _, e := range g.Events[len(g.Events)-n:] {
			fmt.Fprintf(w, "    %s  %s leads: %s\n", e.At.Format("2006-01-02 15:04:05.000-07:00"), e.Leader, e.Cause)
		}
	}
}

// printGoneJSON writes one line for each.
func printGoneJSON(w io.Writer, all []overview.Gone) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	for _, g := range all {
		if err := enc.Encode(g); err != nil {
			return err
		}
	}
	return nil
}
