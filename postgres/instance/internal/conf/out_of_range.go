package conf

import (
	"regexp"
	"strconv"
	"strings"
)

// outOfRange matches a rejected number and its bounds, in the parameter's base unit. Newer versions
// print the unit after each number.
var outOfRange = regexp.MustCompile(`(-?[0-9.e+-]+)(?: \w+)? is outside the valid range for parameter "[^"]+" ` +
	`\((-?[0-9.e+-]+)(?: \w+)? \.\. (-?[0-9.e+-]+)(?: \w+)?\)`)

// overflow finds parameters whose value does not fit into an integer. PostgreSQL prints no bounds
// then.
var overflow = regexp.MustCompile(`parameter "([^"]+)": [^\n]*\n[^\n]*HINT:  Value exceeds integer range`)

// tooLarge is added to the complaint about such a value.
const tooLarge = " (value exceeds integer range)"

// nearestValidValue returns the bound closest to an out-of-range value, given PostgreSQL's error
// message. It returns "" if the value is invalid for another reason.
func nearestValidValue(value, complaint string) string {
	if strings.HasSuffix(complaint, tooLarge) {
		if strings.HasPrefix(strings.TrimSpace(value), "-") {
			return "-2147483648"
		}
		return "2147483647" // the next check reveals the real bounds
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
