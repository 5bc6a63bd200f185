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

// goneMembers collects what the store and the responding members know about members whose keys are
// gone. Without names it returns all of them.
func goneMembers(c dcs.Cluster, answers []explainReply, names []string) []overview.Gone {
	var others []ha.Explanation
	for _, e := range answers {
		if e.problem == "" {
			others = append(others, e.explanation)
		}
	}
	return overview.GoneFrom(c, others, names...)
}

// isOrWasMember reports whether name is a current member or one of those that have left.
func isOrWasMember(c dcs.Cluster, left []overview.Gone, name string) bool {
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
		fmt.Fprintf(w, "  seen last as %s, %s, on timeline %d\n",
			table.Title(string(last.Role)), last.State, last.Timeline)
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

// printGoneJSON writes one line for each member.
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
