// Package slotloss formats the messages about a candidate that lacks logical replication slots, so
// that the leader, the REST API and tanistctl use the same wording.
package slotloss

import "strings"

// Lack describes the missing slots, worded to follow the member's name. It is empty for none.
func Lack(slots []string) string {
	switch len(slots) {
	case 0:
		return ""
	case 1:
		return "has no copy of the logical slot " + slots[0] + ", whose consumer would have to start over"
	}
	return "has no copy of the logical slots " + strings.Join(slots, ", ") +
		", whose consumers would have to start over"
}

// Refusal is Lack with a hint, as the reason against a switchover.
func Refusal(slots []string) string {
	if len(slots) == 0 {
		return ""
	}
	return Lack(slots) + " (hint: name the slot under slots, and let its consumer advance; --allow-slot-loss insists)"
}
