package postgres

import (
	"math"
	"strconv"
	"strings"
)

// ShowGUC writes a value of a setting as PostgreSQL's SHOW does, so that two spellings of one value
// read the same: 64MB for 65536kB, on for TRUE. kind and unit are vartype and unit of pg_settings;
// a bare number counts in unit. A value that is not valid for kind is returned unchanged.
func ShowGUC(kind, unit, value string) string {
	switch kind {
	case "bool":
		if b, ok := ParseBool(value); ok && b {
			return "on"
		} else if ok {
			return "off"
		}
	case "enum":
		return strings.ToLower(value)
	case "integer":
		if n, ok := ParseInt(value, unit); ok {
			return showInt(n, unit)
		}
	case "real":
		if f, err := strconv.ParseFloat(strings.TrimSpace(value), 64); err == nil {
			return strconv.FormatFloat(f, 'g', -1, 64) + unit
		}
	}
	return value
}

// showInt formats n, given in the unit counted, with the largest unit that leaves no fraction. Zero
// and negative values have special meanings and no unit.
func showInt(n int64, counted string) string {
	text := strconv.FormatInt(n, 10)
	if counted == "" || n <= 0 {
		return text
	}
	digits, total := counted[:prefixLength(counted, "0123456789")], float64(n)
	if multiple, err := strconv.Atoi(digits); err == nil { // as in 8kB
		total *= float64(multiple)
	}
	for _, units := range [][]unit{memoryUnits, timeUnits} {
		base := unitIndex(units, counted[len(digits):])
		for i := 0; i <= base; i++ {
			if v := total * units[base].size / units[i].size; v == math.Trunc(v) {
				return strconv.FormatFloat(v, 'f', 0, 64) + units[i].name
			}
		}
	}
	return text + counted
}
