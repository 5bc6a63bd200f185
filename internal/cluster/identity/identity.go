// Package identity tells a member from another agent that answers at its address (safety 11.4).
// Addresses are given away: to the next pod, to another machine, or to another cluster.
package identity

import (
	"cmp"
	"strings"
)

// Agent is who was asked, or who answers. An empty field is unknown, and matches everything: older
// versions of Patroni do not report their name, and a member without data has no system identifier.
type Agent struct {
	Scope, Name, SystemID string
}

// StrangerError means that another agent answers than the one that was asked.
type StrangerError struct {
	Asked, Answers Agent
}

func (e *StrangerError) Error() string {
	who := cmp.Or(e.Answers.Name, "a member")
	switch {
	case e.Asked.hasOtherScope(e.Answers):
		who += " of the cluster " + e.Answers.Scope
	case differ(e.Asked.SystemID, e.Answers.SystemID):
		who += " of another cluster (system " + e.Answers.SystemID + ")"
	}
	return "another agent answers at its address: " + who
}

// Check returns a [*StrangerError] if the agent that answers is not the one that was asked.
func Check(asked, answers Agent) error {
	if asked.hasOtherScope(answers) || differ(asked.Name, answers.Name) || differ(asked.SystemID, answers.SystemID) {
		return &StrangerError{asked, answers}
	}
	return nil
}

// hasOtherScope ignores slashes at the ends of a scope, as the names of the store's keys do.
func (a Agent) hasOtherScope(b Agent) bool {
	return differ(strings.Trim(a.Scope, "/"), strings.Trim(b.Scope, "/"))
}

func differ(a, b string) bool { return a != "" && b != "" && a != b }
