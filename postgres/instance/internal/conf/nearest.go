package conf

import (
	"regexp"
	"strconv"
	"strings"
)

// outOfRange finds a number that PostgreSQL does not take, and the bounds, in the unit that a
// number without one has. Newer versions write that behind them.
var outOfRange = regexp.MustCompile(`(-?[0-9.e+-]+)(?: \w+)? is outside the valid range for parameter "[^"]+" ` +
	`\((-?[0-9.e+-]+)(?: \w+)? \.\. (-?[0-9.e+-]+)(?: \w+)?\)`)

// overflow finds parameters whose value does not fit into an integer. PostgreSQL tells no bounds
// then.
var overflow = regexp.MustCompile(`parameter "([^"]+)": [^\n]*\n[^\n]*HINT:  Value exceeds integer range`)

// tooLarge is added to the complaint about such a value.
const tooLarge = " (value exceeds integer range)"

// nearest is the value next to one that is out of range, as PostgreSQL has complained of it; "": it
// is wrong for another reason.
func nearest(value, complaint string) string {
	if strings.HasSuffix(complaint, tooLarge) {
		if strings.HasPrefix(strings.TrimSpace(value), "-") {
			return "-2147483648"
		}
		return "2147483647" // the bounds are asked for with this one
	}
	m := outOfRange.FindStringSubmatch(complaint)
	if m == nil {
		return ""
	}
	given, err1 := strconv.ParseFloat(m[1], 64)
	least, err2 := strconv.ParseFloat(m[2], 64)
	switch {
	case err1 != nil || err2 != nil:
		return ""
	case given < least:
		return m[2]
	}
	return m[3]
}
