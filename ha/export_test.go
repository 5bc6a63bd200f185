package ha

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/rules"
)

// LeftOut is for tests.
var LeftOut = rules.LeftOut

// Trouble reports whether a decision is logged as a warning.
func Trouble(v *View, r Reason) bool { return rules.Trouble(v.state(), r) }

// Member is the member key of a node whose server runs.
func Member(v *View) dcs.MemberData { return rules.MemberAs(v.state(), dcs.StateRunning) }

// PatroniLog returns a function that says what a node logs in Patroni's words after each step.
func PatroniLog() func(v *View, chain ...RuleID) string {
	var p rules.PatroniLog
	return func(v *View, chain ...RuleID) (text string) {
		for _, line := range p.Next(v.state(), chain) {
			text += line.Level.String() + " " + line.Text + "\n"
		}
		return text
	}
}
