package takeover

import "strings"

// SlotLoss describes the logical slots that a candidate lacks, worded to follow its name. It is
// empty for none.
func SlotLoss(slots []string) string {
	switch len(slots) {
	case 0:
		return ""
	case 1:
		return "has no copy of the logical slot " + slots[0] + ", whose consumer would have to start over"
	}
	return "has no copy of the logical slots " + strings.Join(slots, ", ") +
		", whose consumers would have to start over"
}

// SlotLossRefusal is SlotLoss with a hint, as the reason against a switchover.
func SlotLossRefusal(slots []string) string {
	if len(slots) == 0 {
		return ""
	}
	return SlotLoss(slots) +
		" (hint: name the slot under slots, and let its consumer advance; to accept the loss of the slot, add " +
		"--allow-slot-loss)"
}
