// Package slotloss has the words for a candidate that lacks logical replication slots. The leader,
// the REST API and tanistctl all say the same.
package slotloss

import "strings"

// Lack says what a member lacks, as it reads after its name; "" if it lacks nothing.
func Lack(slots []string) string {
	switch len(slots) {
	case 0:
		return ""
	case 1:
		return "has no copy of the logical slot " + slots[0] + ", whose consumer would have to start over"
	}
	return "has no copy of the logical slots " + strings.Join(slots, ", ") + ", whose consumers would have to start over"
}

// Refusal is Lack with a hint, as the reason against a switchover.
func Refusal(slots []string) string {
	if len(slots) == 0 {
		return ""
	}
	return Lack(slots) + " (hint: a copy may begin only after the consumer has advanced; --allow-slot-loss insists)"
}
