package ha

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Endless is an action that takes no time, changes nothing, and may be asked for over and over.
type Endless struct{ Quit }

func (Endless) begun(time.Time, *View, uint64) {}

// LeftOut is for tests.
var LeftOut = leftOut

// Trouble reports whether a decision is logged as a warning.
var Trouble = (*View).trouble

// Member is the member key of a node whose server runs.
func Member(v *View) dcs.MemberData { return v.memberAs(dcs.StateRunning) }

// Fit makes ttl, loop_wait and retry_timeout fit together.
func Fit(ttl, loop, retry, least int64) (fitTTL, fitLoop, fitRetry int64) {
	t := times{ttl, loop, retry}.fit(times{least, 1, 1})
	return t.ttl, t.loop, t.retry
}

// PatroniLog returns a function that says what a node logs in Patroni's words after each step.
func PatroniLog() func(v *View, chain ...RuleID) string {
	var p patroniLog
	return func(v *View, chain ...RuleID) (text string) {
		for _, line := range p.next(v, chain) {
			text += line.level.String() + " " + line.text + "\n"
		}
		return text
	}
}
