package rules

import "time"

// Wait lets a custom rule keep the node from what the rules below would do, and says why. The rule
// is asked again after each event, and at until; from then on it counts as passed. Zero: the wait
// has no end of its own.
func Wait(why string, until time.Time) Verdict {
	d := wait("%s", why).until(until)
	d.lapses = !until.IsZero()
	return d
}
