package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/rules"
)

// DecidesFailure reports whether the standard rules' decision is logged as a warning.
func DecidesFailure(now time.Time, v *View) bool {
	scratch := *v.state()
	_, verdict := StandardRules().decide(now, &scratch, nil)
	return rules.IsFailure(verdict)
}

// StatusAt is the status that a node with this view publishes.
func StatusAt(now time.Time, v *View) *Status { return statusAt(v.state(), now, now, &Machine{}) }

// Member is the member key of a node whose server runs.
func Member(v *View) dcs.MemberData { return rules.MemberAs(v.state(), dcs.StateRunning) }

// PatroniLog returns a function that says what a node logs in Patroni's words after each step.
func PatroniLog() func(v *View, chain ...RuleID) string {
	var p report.PatroniLog
	return func(v *View, chain ...RuleID) (text string) {
		for _, line := range p.Next(v.state(), chain) {
			text += line.Level.String() + " " + line.Text
			if a := line.Attrs(v.state())[0]; a.Key == "error" {
				text += " " + a.String()
			}
			text += "\n"
		}
		return text
	}
}

// PassesCheck reports whether the gate would get past the check id.
func (b *Rulebook) PassesCheck(id RuleID, now time.Time, v *View) bool {
	d := b.checkOf(id)(now, v.state())
	return !rules.ResolveVerdict(now, v.state(), &d, false)
}

// FenceFaultOf is the fault that a node records for an error of its fence.
var FenceFaultOf = fenceFaultOf
